//! `topics import`: subscribes the recipients in a file.

use belfry_imports::Target;
use belfry_imports::ids::{JSON_ENVELOPES, RECIPIENT};
use belfry_tables::{Header, Row, Schema};
use clap::Args;
use serde_json::Value;

use super::TopicArgs;
use crate::import::FileArgs;

#[derive(Args)]
pub struct ImportArgs {
    #[command(flatten)]
    pub(super) target: TopicArgs,
    #[command(flatten)]
    pub(super) file: FileArgs,
}

impl Target for TopicArgs {
    type Survey = ();

    const SCHEMA: &'static Schema = &Schema {
        fields: &[RECIPIENT],
        bare_list_field: None,
        keeps_other_columns: false,
        json_envelopes: JSON_ENVELOPES,
        max_row_bytes: 1024 * 1024,
    };
    const LIST_FIELD: &'static str = "add";
    const COUNTS: &'static [&'static str] = &["added"];
    const REMAINDER: &'static str = "already_subscribed";
    const STORES_OPT_OUTS: bool = false;

    fn item(&self, id: &str, _: &Header, _: &Row, (): &(), _: impl FnMut(String)) -> Value {
        id.into()
    }
}
