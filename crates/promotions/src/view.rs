//! The response to a promotion.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Promotion {
    /// Identifies these changes; pass it as `expected`.
    pub plan: String,
    /// In the order in which they are applied.
    pub changes: Vec<PromotionChange>,
    /// What only the target has stored. It stays as it is.
    pub only_in_target: Vec<PromotionItem>,
    /// Why the promotion cannot be applied.
    pub problems: Vec<String>,
    /// What to check first, such as a template that needs new data. Warnings do not prevent the promotion.
    pub warnings: Vec<String>,
}

impl Promotion {
    /// Returns only the applied changes, without their diffs.
    #[must_use]
    pub fn summary(&self) -> Self {
        let applied = self.changes.iter().filter(|change| change.applied);
        Self {
            plan: self.plan.clone(),
            changes: applied.map(|change| PromotionChange { diff: String::new(), ..change.clone() }).collect(),
            only_in_target: Vec::new(),
            problems: Vec::new(),
            warnings: Vec::new(),
        }
    }
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct PromotionChange {
    /// `category`, `brand`, `template` or `workflow`.
    pub kind: String,
    pub name: String,
    /// `create`, `update` or `unchanged`.
    pub action: String,
    /// A unified diff from the target to the source.
    pub diff: String,
    /// Whether this request wrote it.
    pub applied: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PromotionItem {
    /// `category`, `template` or `workflow`.
    pub kind: String,
    pub name: String,
}
