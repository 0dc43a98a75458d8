//! Tests validation of `[[channels.<kind>.routes]]`.

use std::time::Duration;

use belfry_domain::ChannelKind;

use super::{Config, ConfigDir, ConfigErrors, Origin};

/// Loads an email channel with these routes. Providers `a` and `c` share a sender; `b` has a different one.
fn load(routes: &str) -> Result<Config, ConfigErrors> {
    let smtp = |from: &str| format!("{{ kind = 'smtp', url = 'smtp://127.0.0.1:25', from = '{from}@example.com' }}");
    let providers = format!("[providers]\na = {}\nb = {}\nc = {}", smtp("shop"), smtp("news"), smtp("shop"));
    ConfigDir::new()
        .load(&format!("{providers}\n[channels.email]\nproviders = ['a']\nslow_after = '3s'\nroutes = [{routes}]"))
}

#[test]
fn a_route_may_have_its_own_sender_and_inherits_slow_after() {
    let config = load(
        "{ brands = ['toys'], providers = ['b'] }, { tenants = ['t'], providers = ['c', 'a'], weights = { a = 2 } }",
    );
    let config = config.unwrap();
    let rules = config.policy_parts().route_rules.remove(&ChannelKind::Email).unwrap();
    assert_eq!(rules[0].brands, ["toys"]);
    assert_eq!((rules[1].providers[1].weight, rules[1].providers[1].slow_after), (2, Some(Duration::from_secs(3))));
    assert!(config.warnings().iter().all(|warning| !warning.key.starts_with("providers")), "all providers are in use");
}

#[test]
fn an_invalid_route_is_reported_by_key() {
    for (route, key, message) in [
        ("classes = ['marketting'], providers = ['b']", ".classes", "did you mean \"marketing\"?"),
        ("classes = [], providers = ['b']", ".classes", "is empty"),
        ("tenants = ['*'], providers = ['b']", ".tenants", "without wildcards"),
        ("brands = ['x'], providers = ['nowhere']", ".providers", "unknown provider \"nowhere\""),
        ("brands = ['x'], providers = []", ".providers", "at least one provider"),
        ("brands = ['x'], providers = ['a', 'b']", ".providers", "must have the same from"),
        ("brands = ['x'], providers = ['a'], weights = { c = 1 }", ".weights", "not one of the route's providers"),
        ("providers = ['b']", "", "needs classes, tenants or brands"),
        ("classes = ['digest'], tenants = ['t'], providers = ['a']", "", "is unreachable"),
    ] {
        let problems =
            load(&format!("{{ classes = ['digest'], providers = ['b'] }}, {{ {route} }}")).unwrap_err().problems;
        let [problem] = &problems[..] else { panic!("{route}: {problems:?}") };
        assert_eq!(problem.key, format!("channels.email.routes[1]{key}"));
        assert!(problem.message.contains(message) && matches!(problem.origin, Origin::File(_)), "{problem:?}");
    }
}

#[test]
fn routes_need_a_default_and_a_channel_with_failover() {
    for (channel, providers, key) in
        [("sms", "[]", "channels.sms.providers"), ("chat", "['outbox']", "channels.chat.routes")]
    {
        let text = format!(
            "[channels.{channel}]\nproviders = {providers}\nroutes = [{{ tenants = ['t'], providers = ['outbox'] }}]"
        );
        assert_eq!(ConfigDir::new().load(&text).unwrap_err().problems[0].key, key);
    }
}

#[test]
fn an_unknown_key_in_a_route_is_named() {
    let problems = load("{ class = 'marketing', providers = ['b'] }").unwrap_err().problems;
    let [problem] = &problems[..] else { panic!("{problems:?}") };
    assert_eq!(problem.key, "channels.email.routes");
    assert_eq!(problem.message, "in a list entry, \"class\" is an unknown key; did you mean \"classes\"?");
}

#[test]
fn a_listed_provider_with_an_invalid_section_is_not_reported_as_unknown() {
    for (section, key) in [("kind = 'sendgird'", "providers.a.kind"), ("kind = 'graph', from = 'a@b.c'", "providers.a")]
    {
        let text = format!("providers.a = {{ {section} }}\nchannels.email.providers = ['a']");
        let problems = ConfigDir::new().load(&text).unwrap_err().problems;
        assert_eq!(problems.iter().map(|problem| problem.key.as_str()).collect::<Vec<_>>(), [key], "{problems:?}");
    }
}
