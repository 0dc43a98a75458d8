//! HTML layout of the recipient pages: one plain document each, without scripts, that works on any phone.

use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::{Html, IntoResponse, Response};
use belfry_core::brand::color::Color;
use belfry_core::brand::{Brand, url_origin};

use super::translations::Translations;

const STYLE: &str = "
:root{color-scheme:light dark;--line:#8884;--ink:#1a1a1a;--quiet:#555;--paper:#fff;--ground:#f3f3f1;--accent:#1f5fbf}
@media(prefers-color-scheme:dark){:root{--ink:#eee;--quiet:#aaa;--paper:#1d1f21;--ground:#131415;--accent:#8ab4f8}}
*{box-sizing:border-box}
body{margin:0;background:var(--ground);color:var(--ink);font:17px/1.5 system-ui,sans-serif}
main{max-width:34rem;margin:8vh auto;padding:2rem;background:var(--paper);border:1px solid var(--line);border-radius:12px}
@media(max-width:36rem){main{margin:0;min-height:100vh;border:0;border-radius:0;padding:1.5rem}}
.sender{margin:0 0 1.5rem;color:var(--quiet)}
h1{font-size:1.5rem;line-height:1.25;margin:0 0 .75rem}
h2{font-size:1.2rem;margin:2rem 0 .5rem}
p{margin:0 0 1.25rem;overflow-wrap:anywhere}
.note{border-left:4px solid var(--accent);padding:.25rem .9rem}
button{font:inherit;font-weight:600;padding:.7rem 1.4rem;border:0;border-radius:8px;background:var(--accent);color:var(--paper);cursor:pointer}
button.second{background:none;color:var(--accent);border:1px solid var(--line)}
button:focus-visible,a:focus-visible,select:focus-visible,input:focus-visible{outline:3px solid var(--accent);outline-offset:2px}
a{color:var(--accent)}
.more{margin:1.75rem 0 0;padding-top:1.25rem;border-top:1px solid var(--line)}
fieldset{border:0;border-top:1px solid var(--line);margin:0;padding:.9rem 0}
legend{float:left;width:100%;font-weight:600;padding:0;margin-bottom:.3rem;overflow-wrap:anywhere}
.switches{clear:both;display:flex;flex-wrap:wrap;gap:.4rem 1.5rem}
label{display:inline-flex;align-items:center;gap:.5rem;min-height:2.75rem}
select,input[type=time]{font:inherit;color:inherit;background:var(--paper);border:1px solid var(--quiet);border-radius:8px;padding:.35rem .5rem;min-width:0;max-width:13rem}
legend+p{clear:both;margin-bottom:.4rem}
.more button{margin:0 .5rem .75rem 0}
input[type=checkbox]{width:1.25rem;height:1.25rem;accent-color:var(--accent)}
.quiet{color:var(--quiet)}
.logo{display:block;box-sizing:content-box;max-width:70%;max-height:3rem}
@media(prefers-color-scheme:dark){.logo{padding:.4rem .6rem;border-radius:8px;background:#fff;color:#1a1a1a}}
footer{margin-top:1.75rem;color:var(--quiet);font-size:.85rem;white-space:pre-line;overflow-wrap:anywhere}
";

/// Forbids loading other resources, because the page's URL is the recipient's credential. An exception is added for a
/// brand's logo.
const CONTENT_SECURITY_POLICY: &str =
    "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// The branding of a page: sender name, logo, colour and footer. All values are plain text, not HTML.
#[derive(Clone, Copy, Default)]
pub struct PageBranding<'a> {
    sender: Option<&'a str>,
    logo_url: Option<&'a str>,
    color: Option<Color>,
    footer: Option<&'a str>,
}

impl<'a> PageBranding<'a> {
    pub fn plain(sender: Option<&'a str>) -> Self {
        Self { sender, ..Self::default() }
    }

    pub fn branded(brand: &'a Brand) -> Self {
        let (logo_url, footer) = (brand.logo_url.as_deref(), brand.footer.as_deref());
        Self { sender: Some(&brand.name), logo_url, color: brand.color, footer }
    }

    fn header_html(self) -> String {
        let Some(sender) = self.sender.map(escape_html) else { return String::new() };
        match self.logo_url.map(escape_html) {
            Some(url) => format!("<p class=\"sender\"><img class=\"logo\" src=\"{url}\" alt=\"{sender}\"></p>"),
            None => format!("<p class=\"sender\">{sender}</p>"),
        }
    }

    fn footer_html(self) -> String {
        self.footer.map(|footer| format!("<footer>{}</footer>", escape_html(footer))).unwrap_or_default()
    }

    fn accent_css(self) -> String {
        let Some(color) = self.color else { return String::new() };
        let (light, dark) = (color.on_light(), color.on_dark());
        format!(":root{{--accent:{light}}}@media(prefers-color-scheme:dark){{:root{{--accent:{dark}}}}}")
    }

    fn content_security_policy(self) -> HeaderValue {
        let with_logo = |origin| HeaderValue::try_from(format!("{CONTENT_SECURITY_POLICY}; img-src {origin}")).ok();
        self.logo_url
            .and_then(url_origin)
            .and_then(with_logo)
            .unwrap_or_else(|| HeaderValue::from_static(CONTENT_SECURITY_POLICY))
    }
}

/// Escapes text for use in HTML.
#[must_use]
pub fn escape_html(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\'' => escaped.push_str("&#39;"),
            other => escaped.push(other),
        }
    }
    escaped
}

pub fn paragraph(text: &str) -> String {
    format!("<p>{}</p>", escape_html(text))
}

pub fn status_note(text: &str) -> String {
    format!("<p class=\"note\" role=\"status\">{}</p>", escape_html(text))
}

/// Builds a page response. `body` is HTML; `title` and the branding are plain text and are escaped.
pub fn page_response(
    status: StatusCode,
    translations: Translations,
    branding: PageBranding<'_>,
    (title, body): (&str, &str),
) -> Response {
    let (sender, footer, accent) = (branding.header_html(), branding.footer_html(), branding.accent_css());
    let (language, title) = (translations.language, escape_html(title));
    let html = format!(
        "<!doctype html><html lang=\"{language}\"><head><meta charset=\"utf-8\">\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\"><meta name=\"robots\" content=\"noindex\">\
         <title>{title}</title><style>{STYLE}{accent}</style></head>\
         <body><main>{sender}<h1>{title}</h1>{body}{footer}</main></body></html>"
    );
    let mut response = (status, Html(html)).into_response();
    response.headers_mut().insert(header::CONTENT_SECURITY_POLICY, branding.content_security_policy());
    // The page's URL is the recipient's credential, so send no referrer and forbid caching.
    let headers = [
        (header::REFERRER_POLICY, "no-referrer"),
        (header::CACHE_CONTROL, "no-store"),
        (HeaderName::from_static("x-robots-tag"), "noindex, nofollow"),
        (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
    ];
    response.headers_mut().extend(headers.map(|(name, value)| (name, HeaderValue::from_static(value))));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_never_treated_as_markup() {
        assert_eq!(escape_html("Tom & \"O'Neil\" <b>"), "Tom &amp; &quot;O&#39;Neil&quot; &lt;b&gt;");
    }
}
