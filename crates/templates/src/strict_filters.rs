//! Wraps the Jinja filters that would treat a missing value as empty, or fail without naming it, so that a missing
//! variable gives the same error with every filter.

use minijinja::value::{Kwargs, Rest, StringInput, Value, ValueOrKwargs, from_args};
use minijinja::{Environment, Error, State, filters};

/// The template engine charges one unit of fuel (its work budget) for this many bytes.
const BYTES_PER_FUEL_UNIT: u64 = 64;

/// Rejects an undefined value with the same error as printing it, which names the variable.
///
/// # Errors
/// If the value is undefined.
pub fn ensure_defined(state: &State, value: &Value) -> Result<(), Error> {
    if value.is_undefined() { StringInput::new(state, value).map(drop) } else { Ok(()) }
}

/// Registers the wrapped filters.
pub fn register(env: &mut Environment<'static>) {
    for name in ["e", "escape"] {
        env.add_filter(name, |state: &mut State, value: Value| {
            ensure_defined(state, &value)?;
            filters::escape(state, &value)
        });
    }
    env.add_filter("list", |state: &State, value: Value| {
        ensure_defined(state, &value)?;
        filters::list(state, value)
    });
    env.add_filter("max", |state: &State, value: Value, options: Kwargs| {
        ensure_defined(state, &value)?;
        filters::max(state, value, options)
    });
    env.add_filter("min", |state: &State, value: Value, options: Kwargs| {
        ensure_defined(state, &value)?;
        filters::min(state, value, options)
    });
    env.add_filter("sort", |state: &State, value: Value, options: Kwargs| {
        ensure_defined(state, &value)?;
        filters::sort(state, value, options)
    });
    env.add_filter("split", |state: &State, value: Value, args: Rest<Value>| {
        ensure_defined(state, &value)?;
        let (separator, max_splits) = from_args(&args)?;
        filters::split(&value, separator, max_splits)
    });
    env.add_filter("lines", |state: &State, value: Value| {
        ensure_defined(state, &value)?;
        filters::lines(&value)
    });
    env.add_filter("format", |state: &mut State, value: Value, args: Rest<ValueOrKwargs>| {
        ensure_defined(state, &value)?;
        filters::format(state, &value, args)
    });
    env.add_filter("dictsort", dictsort);
    env.add_filter("indent", indent);
}

/// The `dictsort` filter. Charges fuel explicitly, because calling the engine's function directly bypasses its
/// metering.
fn dictsort(state: &State, value: Value, options: Kwargs) -> Result<Value, Error> {
    ensure_defined(state, &value)?;
    let len = value.len().unwrap_or_default();
    state.consume_fuel(u64::from(len.checked_ilog2().unwrap_or_default() + 2).saturating_mul(len as u64))?;
    filters::dictsort(&value, options)
}

/// The `indent` filter. Charges fuel explicitly, for the size of the indented text.
fn indent(state: &State, value: Value, args: Rest<ValueOrKwargs>) -> Result<Value, Error> {
    ensure_defined(state, &value)?;
    let args: Vec<Value> = args.0.into_iter().map(ValueOrKwargs::into_value).collect();
    let (width, indent_first_line, indent_blank_lines, options): (Option<usize>, Option<bool>, Option<bool>, Kwargs) =
        from_args(&args)?;
    let text = StringInput::new(state, &value)?;
    let indent_width = width.or(options.get::<Option<usize>>("width")?).unwrap_or(4) as u64;
    let added_bytes = indent_width.saturating_mul(text.as_str().lines().count() as u64);
    state.consume_fuel(added_bytes.saturating_add(text.as_str().len() as u64) / BYTES_PER_FUEL_UNIT)?;
    filters::indent(text, width, indent_first_line, indent_blank_lines, options)
}
