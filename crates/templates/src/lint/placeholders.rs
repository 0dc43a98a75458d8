//! Finds placeholders that Belfry does not fill in: those of other services, and tags whose braces an editor encoded.

use crate::error::position_at;
use crate::page::tags::{blank_template_tags, find_template_tags};

const MAX_NAME_BYTES: usize = 80;
/// One finding is enough to act on, and each costs a pass over the text.
const MAX_FINDINGS_PER_SYNTAX: usize = 10;

struct Syntax {
    open: &'static str,
    close: &'static str,
    advice: &'static str,
}

const FOREIGN: &str = "write a variable as `{{ name }}`";
const ENCODED: &str = "its braces are encoded, so write them as `{{` and `}}`";
/// In lower case.
const SYNTAXES: [Syntax; 8] = [
    Syntax { open: "*|", close: "|*", advice: FOREIGN },
    Syntax { open: "*%7c", close: "%7c*", advice: FOREIGN },
    Syntax { open: "%%", close: "%%", advice: FOREIGN },
    Syntax { open: "%recipient.", close: "%", advice: FOREIGN },
    Syntax { open: "<%=", close: "%>", advice: FOREIGN },
    Syntax { open: "${", close: "}", advice: FOREIGN },
    Syntax { open: "%7b%7b", close: "%7d%7d", advice: ENCODED },
    Syntax { open: "&#123;&#123;", close: "&#125;&#125;", advice: ENCODED },
];

/// Returns the 1-based line and a description of each placeholder outside the template's own tags.
pub(super) fn find_unfilled(text: &str) -> Vec<(usize, String)> {
    let searched = blank_template_tags(text, &find_template_tags(text)).to_ascii_lowercase();
    let mut findings = Vec::new();
    for syntax in &SYNTAXES {
        let ranges = searched.match_indices(syntax.open).filter_map(|(start, _)| {
            let rest = &searched[start + syntax.open.len()..];
            let (name, _) = rest[..rest.floor_char_boundary(MAX_NAME_BYTES)].split_once(syntax.close)?;
            is_name(name).then(|| start..start + syntax.open.len() + name.len() + syntax.close.len())
        });
        findings.extend(ranges.take(MAX_FINDINGS_PER_SYNTAX).map(|range| {
            (position_at(text, range.start).0, format!("`{}` is sent as it is; {}", &text[range], syntax.advice))
        }));
    }
    findings
}

fn is_name(text: &str) -> bool {
    let name = text.replace("%20", " ");
    name.trim_start().starts_with(|c: char| c.is_ascii_alphabetic())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" _.:-|%".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_placeholders_outside_tags_are_found() {
        for placeholder in ["*|FNAME|*", "%7B%7B%20order.id%20%7D%7D", "%%name%%", "%recipient.name%", "<%= name %>"] {
            let findings = find_unfilled(&format!("é\n<a href=\"/{placeholder}\">"));
            let is_named = |message: &String| message.starts_with(&format!("`{placeholder}` is sent"));
            assert!(matches!(&findings[..], [(2, message)] if is_named(message)), "{placeholder}: {findings:?}");
        }
        assert_eq!(find_unfilled("${{ total }} {# *|OLD|* #} |*a*|*b*| 5%% ?q=%7B%22a%22%7D"), []);
    }
}
