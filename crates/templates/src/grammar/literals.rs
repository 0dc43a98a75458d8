//! Validates literal arguments to Belfry's own filters, so that a typo is found when the file is loaded and not by the
//! first customer whose message takes that branch.

use std::collections::BTreeMap;

use belfry_core::text::suggestions::closest_match;
use minijinja::machinery::Span;
use minijinja::machinery::ast::{CallArg, Expr};
use minijinja::value::Value;

use super::GrammarError;
use super::expr_kinds::as_constant as literal;
use crate::regional::{self, FilterSignature};

/// A filter call: its name, its location, and its input if that is a literal.
#[derive(Clone, Copy)]
pub(super) struct FilterCall<'a> {
    pub filter: &'a str,
    pub input: Option<&'a Value>,
    pub span: Span,
}

/// Validates the literal arguments and the number of arguments.
pub(super) fn validate_filter_call(call: FilterCall<'_>, args: &[CallArg<'_>]) -> Option<GrammarError> {
    let FilterCall { filter, input, span } = call;
    let fail = |message: String| Some(GrammarError::at(span, message));
    let signature = FilterSignature::for_filter(filter)?;
    if let Some(message) = input.and_then(|input| signature.input_error(input)) {
        return fail(message.to_owned());
    }
    let positional_args: Vec<&Expr<'_>> =
        args.iter().filter_map(|arg| if let CallArg::Pos(expr) = arg { Some(expr) } else { None }).collect();
    for arg in args {
        let CallArg::Kwarg(name, value) = arg else { continue };
        match (signature, *name) {
            (FilterSignature::DateTime, "zone") => {
                if let Some(message) = literal(value).and_then(zone_error_message) {
                    return fail(message);
                }
            }
            _ => return fail(unknown_kwarg_message(filter, signature, name)),
        }
    }
    let first_literal = positional_args.first().and_then(|arg| literal(arg));
    match signature {
        FilterSignature::DateTime if positional_args.len() > 1 => {
            fail(format!("`{filter}` takes one style; pass the time zone by name: `zone=\"Europe/Stockholm\"`"))
        }
        FilterSignature::DateTime => first_literal.and_then(style_error_message).and_then(fail),
        FilterSignature::Number if positional_args.len() > 1 => {
            fail(format!("`{filter}` takes one argument: the number of digits"))
        }
        FilterSignature::Number => first_literal
            .filter(|decimal_places| !regional::is_valid_places(decimal_places))
            .and_then(|_| fail(regional::INVALID_PLACES_MESSAGE.into())),
        FilterSignature::NoArguments if !positional_args.is_empty() => fail(format!("`{filter}` takes no arguments")),
        FilterSignature::NoArguments => None,
    }
}

fn unknown_kwarg_message(filter: &str, signature: FilterSignature, name: &str) -> String {
    let hint = match signature {
        FilterSignature::DateTime if closest_match(name, ["zone"]).is_some() => "did you mean `zone=`?".to_owned(),
        FilterSignature::DateTime => format!("use `{filter}(\"long\")`"),
        FilterSignature::Number => format!("use `{filter}(2)`"),
        FilterSignature::NoArguments => "it takes no arguments".to_owned(),
    };
    format!("`{filter}` has no `{name}=` argument; {hint}")
}

fn style_error_message(style: &Value) -> Option<String> {
    let styles = regional::STYLES;
    // `date(none)` means that no style is given.
    let Some(name) = style.as_str() else {
        return (!style.is_none()).then(|| regional::INVALID_STYLE_MESSAGE.to_owned());
    };
    if styles.contains(&name) {
        return None;
    }
    Some(match closest_match(name, styles) {
        Some(suggestion) => format!("unknown style \"{name}\"; did you mean \"{suggestion}\"?"),
        None => format!("unknown style \"{name}\"; {}", regional::INVALID_STYLE_MESSAGE),
    })
}

fn zone_error_message(zone: &Value) -> Option<String> {
    let Some(name) = zone.as_str() else {
        return (!zone.is_none()).then(|| "the time zone must be a string".to_owned());
    };
    if regional::is_known_time_zone(name) {
        return None;
    }
    let zones_by_lowercase_name: BTreeMap<String, String> =
        regional::time_zone_names().map(|zone| (zone.to_lowercase(), zone)).collect();
    let suggestion = closest_match(name, zones_by_lowercase_name.keys().map(String::as_str))
        .and_then(|suggestion| zones_by_lowercase_name.get(suggestion));
    let hint = match suggestion {
        Some(suggestion) => format!("did you mean \"{suggestion}\"?"),
        None => "use an IANA name such as Europe/Stockholm".to_owned(),
    };
    Some(format!("unknown time zone \"{name}\"; {hint}"))
}
