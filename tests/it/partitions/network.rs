//! A private network of hosts, each in a network namespace of its own. It has no link to the machine's network. The
//! namespaces have no names, so they disappear with the test and its servers.

use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::net::Ipv4Addr;
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::thread;

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

/// No interface has this address, so a packet that is sent to it vanishes without a reset.
const UNUSED_MAC_ADDRESS: &str = "02:00:00:00:00:01";

#[derive(Clone)]
pub struct Host {
    namespace: Arc<File>,
    pub address: Ipv4Addr,
}

impl Host {
    fn new(address: Ipv4Addr) -> Self {
        let mut creator = Command::new("unshare")
            .args(["--net", "sh", "-c", "echo; read -r _"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("failed to run unshare");
        let line_length = BufReader::new(creator.stdout.take().unwrap()).read_line(&mut String::new()).unwrap();
        assert!(line_length > 0, "the group `partitions` needs root, because it creates network namespaces");
        let namespace = Arc::new(File::open(format!("/proc/{}/ns/net", creator.id())).unwrap());
        creator.wait().unwrap();
        Self { namespace, address }
    }

    /// Runs `action` on this host. The sockets that it opens and the processes that it starts stay here.
    pub fn run<T: Send>(&self, action: impl FnOnce() -> T + Send) -> T {
        let enter_and_run = || {
            move_into_link_name_space(self.namespace.as_fd(), Some(LinkNameSpaceType::Network)).unwrap();
            action()
        };
        let result = thread::scope(|scope| scope.spawn(enter_and_run).join());
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    fn ip(&self, arguments: &str) {
        let output = self.run(|| Command::new("ip").args(arguments.split(' ')).output());
        let output = output.expect("failed to run ip (scripts/prepare installs it)");
        assert!(output.status.success(), "ip {arguments}: {}", String::from_utf8_lossy(&output.stderr));
    }
}

pub struct Network {
    switch: Host,
    host_count: u8,
}

impl Network {
    pub fn new() -> Self {
        let switch = Host::new(Ipv4Addr::UNSPECIFIED);
        switch.ip("link add bridge0 up type bridge");
        Self { switch, host_count: 0 }
    }

    pub fn add_host(&mut self) -> Host {
        self.host_count += 1;
        // This range is reserved for documentation.
        let host = Host::new(Ipv4Addr::new(192, 0, 2, self.host_count));
        let port = format!("port{}", self.host_count);
        let namespace = format!("/proc/{}/fd/{}", std::process::id(), host.namespace.as_raw_fd());
        self.switch.ip(&format!("link add {port} up master bridge0 type veth peer name eth0 netns {namespace}"));
        host.ip(&format!("address add {}/24 dev eth0", host.address));
        host.ip("link set eth0 up");
        host.ip("link set lo up");
        host
    }
}

/// The links between two sets of hosts, which drop every packet until they are healed.
pub struct Cut(Vec<(Host, Host)>);

impl Cut {
    pub fn between(one_side: &[Host], other_side: &[Host]) -> Self {
        let mut links = Vec::new();
        for one in one_side {
            for other in other_side {
                links.extend([(one.clone(), other.clone()), (other.clone(), one.clone())]);
            }
        }
        for (from, to) in &links {
            from.ip(&format!("neighbour replace {} lladdr {UNUSED_MAC_ADDRESS} dev eth0 nud permanent", to.address));
        }
        Self(links)
    }

    pub fn heal(self) {
        for (from, to) in self.0 {
            from.ip(&format!("neighbour delete {} dev eth0", to.address));
        }
    }
}
