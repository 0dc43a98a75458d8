//! Finds out whether a request that has not been accepted would send in a required class.

use std::sync::Arc;

use belfry_core::category::CategoryStore;
use belfry_core::policy::PolicySource;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_directory::categories::find_class;
use belfry_request::json;

use crate::workflows::WorkflowHandle;

type Result<T> = std::result::Result<T, StoreError>;

/// Stands for the class of a message that cannot be classified, which counts as required.
pub(crate) const UNKNOWN_CLASS: &str = "unknown";

/// Each method returns the name of the class, or `None` if it is optional.
#[derive(Clone)]
pub(crate) struct RequiredClasses {
    pub policy: PolicySource,
    pub categories: Arc<CategoryStore>,
    pub workflows: WorkflowHandle,
}

impl RequiredClasses {
    /// `class` is empty if the category decides.
    pub async fn resolve(&self, owner: &Owner, class: &str, category: Option<&str>) -> Result<Option<String>> {
        let policy = (self.policy)();
        let class = match category.filter(|_| class.is_empty()) {
            Some(category) => find_class(&*self.categories.all(owner).await?, &policy, None, category, true).ok(),
            None => Some(class.to_owned()),
        };
        Ok(match class.filter(|class| policy.classes.contains_key(class)) {
            Some(class) => policy.is_required(&class).then_some(class),
            None => Some(UNKNOWN_CLASS.to_owned()),
        })
    }

    pub async fn of_notification(&self, owner: &Owner, request_json: &str) -> Result<Option<String>> {
        let Ok(request) = json::parse(request_json.as_bytes()) else { return Ok(None) };
        let text_of = |name| request.member(name).and_then(json::Node::text);
        self.resolve(owner, text_of("class").unwrap_or_default(), text_of("category")).await
    }

    /// Returns the class of the workflow's first required `send` step.
    pub async fn of_workflow(&self, owner: &Owner, name: &str) -> Result<Option<String>> {
        let Some(workflow) = self.workflows.get()?.published(owner, name).await? else {
            return Ok(Some(UNKNOWN_CLASS.to_owned()));
        };
        for (_, send) in Vec::from_iter(workflow.sends()) {
            if let Some(class) = self.resolve(owner, &send.class, send.category.as_deref()).await? {
                return Ok(Some(class));
            }
        }
        Ok(None)
    }
}
