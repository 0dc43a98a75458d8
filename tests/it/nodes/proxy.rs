//! A TCP proxy on loopback. Like a Kubernetes Service, it balances connections, and leaves each where it is.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

pub struct Proxy {
    pub address: SocketAddr,
    state: Arc<State>,
}

struct State {
    backends: Mutex<Vec<SocketAddr>>,
    last_text: Option<&'static str>,
    is_cut: AtomicBool,
}

impl Proxy {
    /// Once a client has sent `last_text`, nothing more is passed on in either direction.
    pub fn start(backends: Vec<SocketAddr>, last_text: Option<&'static str>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let state = Arc::new(State { backends: Mutex::new(backends), last_text, is_cut: AtomicBool::new(false) });
        let proxy = Self { address: listener.local_addr().unwrap(), state: state.clone() };
        thread::spawn(move || {
            for (number, client) in listener.incoming().map_while(Result::ok).enumerate() {
                let backends = state.backends.lock().unwrap().clone();
                let Ok(server) = TcpStream::connect(backends[number % backends.len()]) else { continue };
                for (from, to) in [(&client, &server), (&server, &client)] {
                    let (from, to, state) = (from.try_clone().unwrap(), to.try_clone().unwrap(), state.clone());
                    thread::spawn(move || state.forward(&from, &to).and(to.shutdown(Shutdown::Write)).ok());
                }
            }
        });
        proxy
    }

    pub fn route_to(&self, backends: Vec<SocketAddr>) {
        *self.state.backends.lock().unwrap() = backends;
    }

    pub fn is_cut(&self) -> bool {
        self.state.is_cut.load(Ordering::SeqCst)
    }
}

impl State {
    fn forward(&self, mut from: &TcpStream, mut to: &TcpStream) -> io::Result<()> {
        to.set_nodelay(true)?;
        let mut buffer = vec![0; 1 << 16];
        loop {
            let length = from.read(&mut buffer)?;
            if length == 0 {
                return Ok(());
            }
            let is_last = self.last_text.is_some_and(|text| String::from_utf8_lossy(&buffer[..length]).contains(text));
            if !self.is_cut.fetch_or(is_last, Ordering::SeqCst) {
                to.write_all(&buffer[..length])?;
            }
        }
    }
}
