//! Escaping in the hosted pages.

use belfry_api::html::render;
use minijinja::context;

#[test]
fn text_is_never_treated_as_markup() {
    let page = render("slack.html", context! { message => "Tom & \"O'Neil\" </b>" });
    assert!(page.contains("Tom &amp; &quot;O&#39;Neil&quot; &lt;/b&gt;"), "{page}");
}

#[test]
fn text_in_a_macro_is_escaped_once() {
    let code = context! { name => "a", status => 400, title => "Send `<key>` & retry", description => "" };
    let page = render("problems.html", context! { codes => vec![code] });
    assert!(page.contains("<p>Send <code>&lt;key&gt;</code> &amp; retry.</p>"), "{page}");
}
