//! Explains a syntax error that comes from an HTML editor or from another template language.

const ENTITIES: [&str; 9] = ["&quot;", "&#34;", "&#x27;", "&#39;", "&apos;", "&gt;", "&lt;", "&amp;", "&nbsp;"];
const HANDLEBARS_HINT: &str = "this is Handlebars or Mustache syntax; write `{% if name %}…{% else %}…{% endif %}`, \
    `{% for item in items %}…{% endfor %}` or `{% include \"file\" %}`";

/// Returns advice for a syntax error at the byte `offset`, if the tag there shows its cause.
pub(super) fn for_error_at(text: &str, offset: usize) -> Option<String> {
    let before = &text[..text.floor_char_boundary(offset + 1)];
    let tag = &text[before.rfind("{{").max(before.rfind("{%"))?..];
    let tag = tag.split("}}").next()?.split("%}").next()?;
    if tag.strip_prefix("{{").is_some_and(|rest| rest.trim_start_matches([' ', '~']).starts_with(['#', '/', '^', '>']))
    {
        return Some(HANDLEBARS_HINT.to_owned());
    }
    let entity = ENTITIES.into_iter().filter_map(|entity| Some((tag.find(entity)?, entity))).min()?.1;
    Some(format!("`{entity}` is HTML escaping, which a tag cannot contain; write the character itself"))
}
