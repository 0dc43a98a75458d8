//! The `templates new` command: creates a template in the templates folder.

use std::path::Path;

use belfry_templates::scaffold::{ScaffoldError, copy_shared_files, create_markdown_template, create_template};
use clap::Args;
use serde_json::json;

use crate::CommandContext;
use crate::exit::{CommandError, Exit};
use crate::terminal::{Format, print, print_json};

#[derive(Args)]
pub struct NewArgs {
    /// The template name; the name of a built-in template creates a copy that overrides it
    name: String,
    /// Copy this built-in template; default: a short email
    #[arg(long, value_name = "BUILT-IN")]
    from: Option<String>,
    /// Write the email in Markdown (body.md) instead of HTML and text
    #[arg(long, conflicts_with = "from")]
    markdown: bool,
    /// Also copy the built-in layout and macros to _shared/, where changes apply to every template
    #[arg(long)]
    with_layout: bool,
}

pub fn run(context: &CommandContext, dir: &Path, args: &NewArgs) -> anyhow::Result<Exit> {
    let created = if args.markdown {
        create_markdown_template(dir, &args.name)
    } else {
        create_template(dir, &args.name, args.from.as_deref())
    };
    let mut files = created.map_err(to_command_error)?;
    if args.with_layout {
        files.extend(copy_shared_files(dir)?);
    }
    match context.output.format {
        Format::Json => print_json(&json!({ "template": args.name, "files": files }))?,
        Format::Table => {
            for file in &files {
                print(&format!("wrote {}\n", file.display()))?;
            }
            print(&format!(
                "\nEdit the files and check the result with `belfry templates preview {name}{config_flag}`.\n\
                 Publish them with `belfry templates push {name}{config_flag} --publish`. A server that has this folder \
                 as `templates.path` also loads them on SIGHUP or a restart.\n",
                name = args.name,
                config_flag = context.config_flag()
            ))?;
        }
    }
    Ok(Exit::Ok)
}

fn to_command_error(error: ScaffoldError) -> anyhow::Error {
    match error {
        ScaffoldError::InvalidName => CommandError::new(Exit::Usage, error.to_string()).into(),
        ScaffoldError::UnknownBuiltIn { .. } => CommandError::new(Exit::Usage, format!("--from: {error}")).into(),
        ScaffoldError::AlreadyExists(_) | ScaffoldError::WriteFailed { .. } => error.into(),
    }
}
