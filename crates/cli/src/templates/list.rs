//! The `templates list` command: lists the templates in the templates folder and the built-in ones.

use belfry_domain::ChannelKind;
use belfry_templates::TemplateCatalog;
use serde::Serialize;
use serde_json::json;

use crate::CommandContext;
use crate::exit::Exit;
use crate::terminal::{Format, format_table, print, print_json};

#[derive(Serialize)]
struct TemplateSummary<'a> {
    name: &'a str,
    source: &'static str,
    description: &'a str,
    channels: &'a [ChannelKind],
    locales: Vec<String>,
    version: String,
    note: Option<&'a str>,
}

impl<'a> TemplateSummary<'a> {
    fn new(catalog: &'a TemplateCatalog, name: &'a str) -> Option<Self> {
        let meta = catalog.meta(name)?;
        Some(Self {
            name,
            source: catalog.origin(name)?.name(),
            description: &meta.description,
            channels: &meta.channels,
            locales: catalog.locales(name),
            version: catalog.freeze(name, None).ok()?.version,
            note: catalog.layout_problem(name),
        })
    }

    fn to_row(&self) -> Vec<String> {
        let has_all_push_channels = ChannelKind::PUSH.iter().all(|channel| self.channels.contains(channel));
        let channel_label = |channel: &ChannelKind| {
            if has_all_push_channels && ChannelKind::PUSH.contains(channel) { "push" } else { channel.name() }
        };
        let mut channels: Vec<&str> = self.channels.iter().map(channel_label).collect();
        channels.dedup();
        let (name, source, description) = (self.name.to_owned(), self.source.to_owned(), self.description.to_owned());
        vec![name, source, channels.join(", "), self.locales.join(", "), description]
    }
}

pub fn run(context: &CommandContext, catalog: &TemplateCatalog) -> anyhow::Result<Exit> {
    let templates: Vec<TemplateSummary<'_>> =
        catalog.names().filter_map(|name| TemplateSummary::new(catalog, name)).collect();
    if context.output.format == Format::Json {
        print_json(&json!({ "data": templates }))?;
        return Ok(Exit::Ok);
    }
    let rows: Vec<Vec<String>> = templates.iter().map(TemplateSummary::to_row).collect();
    print(&format_table(&context.output, &["NAME", "SOURCE", "CHANNELS", "LOCALES", "DESCRIPTION"], &rows))?;
    for template in &templates {
        if let Some(note) = template.note {
            print(&format!("note: {} {note}\n", template.name))?;
        }
    }
    Ok(Exit::Ok)
}
