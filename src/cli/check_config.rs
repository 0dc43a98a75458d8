//! The `check-config` command: prints the effective settings and their origins, or every problem. A configuration that
//! passes is also accepted by `serve`.

use belfry_cli::exit::Exit;
use belfry_cli::terminal::{Colour, Format, format_table, print, print_json};
use serde_json::json;

use super::ServerContext;
use crate::app;
use crate::config::{ClassRoute, Config, ConfigErrors, ConfigProblem, ConfigWarning, EffectiveSetting, Origin};

pub fn run(context: &ServerContext) -> anyhow::Result<Exit> {
    let check_result = context.load_config().and_then(|config| {
        let template_warnings = app::check_config(&config)?;
        let warnings = [config.warnings(), template_warnings].concat();
        Ok((config, warnings))
    });
    match (check_result, context.output.format) {
        (Ok((config, warnings)), Format::Table) => {
            print(&format_settings(context, &config.effective_settings()))?;
            if config.channels.values().any(|channel| !channel.routes.is_empty()) {
                print(&format!("\n{}", format_routes(context, config.class_routes())))?;
            }
            for ConfigWarning { key, message, .. } in warnings {
                print(&format!("note: {key} {message}\n"))?;
            }
            for name in &config.unknown_env_vars {
                print(&format!("note: {name} is ignored; use BELFRY__SECTION__KEY to override a key\n"))?;
            }
        }
        (Ok((config, warnings)), Format::Json) => print_json(&settings_json(&config, &warnings))?,
        (Err(errors), Format::Table) => return Err(errors.into()),
        (Err(errors), Format::Json) => {
            print_json(&errors_json(&errors))?;
            return Ok(Exit::Configuration);
        }
    }
    Ok(Exit::Ok)
}

fn format_settings(context: &ServerContext, settings: &[EffectiveSetting]) -> String {
    let format_origin = |setting: &EffectiveSetting| match &setting.origin {
        Origin::Default => context.output.paint(Colour::Faint, "default"),
        origin => context.output.paint(Colour::Green, &origin.to_string()),
    };
    let mut rows = Vec::new();
    for setting in settings {
        let value = setting.value.to_string();
        // Print one route per line; a single long line would widen the column for every other setting.
        let is_route_list = setting.key.starts_with("channels.") && setting.key.rsplit('.').next() == Some("routes");
        let lines = if is_route_list { value.split_inclusive("}, ").collect() } else { vec![value.as_str()] };
        for (index, line) in lines.into_iter().enumerate() {
            let key = if index == 0 { setting.key.clone() } else { String::new() };
            rows.push(vec![key, line.to_owned(), format_origin(setting)]);
        }
    }
    format_table(&context.output, &["KEY", "VALUE", "SOURCE"], &rows)
}

fn format_routes(context: &ServerContext, routes: Vec<ClassRoute>) -> String {
    let format_selector = |names: Vec<String>| if names.is_empty() { "*".to_owned() } else { names.join(", ") };
    let to_row = |ClassRoute { channel, class, tenants, brands, route, providers }: ClassRoute| {
        vec![channel.to_string(), class, format_selector(tenants), format_selector(brands), route, providers.join(", ")]
    };
    let rows: Vec<Vec<String>> = routes.into_iter().map(to_row).collect();
    format_table(&context.output, &["CHANNEL", "CLASS", "TENANTS", "BRANDS", "ROUTE", "PROVIDERS"], &rows)
}

fn settings_json(config: &Config, warnings: &[ConfigWarning]) -> serde_json::Value {
    let warning_json = |warning: &ConfigWarning| json!({ "key": warning.key, "what": warning.message });
    json!({
        "ok": true,
        "settings": config.effective_settings().iter().map(setting_json).collect::<Vec<_>>(),
        "routes": config.class_routes(),
        "notes": warnings.iter().map(warning_json).collect::<Vec<_>>(),
        "unread_variables": config.unknown_env_vars,
    })
}

fn setting_json(setting: &EffectiveSetting) -> serde_json::Value {
    json!({ "key": setting.key, "value": setting.value.to_json(), "from": setting.origin.to_string() })
}

fn errors_json(errors: &ConfigErrors) -> serde_json::Value {
    let problem_json = |ConfigProblem { key, origin, message, .. }: &ConfigProblem| {
        let from = origin.to_string();
        json!({ "key": key, "problem": message, "from": from })
    };
    json!({ "ok": false, "problems": errors.problems.iter().map(problem_json).collect::<Vec<_>>() })
}
