//! Why a promotion could not be planned or applied.

use belfry_core::ports::StoreError;
use belfry_request::json::ParseJsonError;
use belfry_templates::stored::AuthoringError;

#[derive(Debug)]
pub enum PromotionError {
    Store(StoreError),
    Template(AuthoringError),
    /// A stored brand or category is not valid as a request.
    Json(ParseJsonError),
    /// A template was deleted after its environment was read.
    TemplateDeleted,
    /// The selection has too many changes, or its templates too many bytes.
    TooLarge,
    /// The store refused this item, which the plan allowed. The earlier items were written.
    TargetChanged {
        kind: &'static str,
        name: String,
    },
}
