//! The index page at `/`.

#[test]
fn the_root_url_lists_working_links() {
    let server = crate::server::LiveServer::start(tokio::runtime::Runtime::new().unwrap(), "", &[]);
    let index = server.get("/");
    assert!(index["dashboard"].is_string(), "{index}");
    for (name, path) in index.as_object().unwrap().iter().filter(|(name, _)| *name != "name") {
        assert_eq!(server.call("GET", path.as_str().unwrap(), None, None).0, 200, "{name}");
    }
}
