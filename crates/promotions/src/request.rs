//! The request for a promotion.

use belfry_domain::workflow::check_workflow_name;
use belfry_request::object::request;
use belfry_workflows::definitions::MAX_WORKFLOWS;

use crate::plan::{MAX_CHANGES, MAX_TOKEN_CHARS};

request! {
    /// What to copy.
    pub struct NewPromotion {
        pub from: Option<String> = text(64).required().example("staging"),
        pub to: Option<String> = text(64).required().example("live"),
        /// The brands to copy. Defaults to none.
        pub brands: Vec<String> = list(MAX_CHANGES, brand_id()),
        /// The workflows to copy, with their templates and categories. Without this and `templates`, all are copied.
        pub workflows: Option<Vec<String>> = list(MAX_WORKFLOWS.into(), line().parse(parse_workflow_name)),
        /// The templates to copy, besides those of `workflows`.
        pub templates: Option<Vec<String>> = list(MAX_CHANGES, text(64)),
        /// If true, changes nothing.
        pub dry_run: Option<bool> = boolean(),
        /// The `plan` of a preview. The promotion is refused if it would make a change that the preview did not show.
        pub expected: Option<String> = text(MAX_TOKEN_CHARS),
    }
}

fn parse_workflow_name(name: &str) -> Result<String, String> {
    check_workflow_name(name).map(|()| name.to_owned())
}
