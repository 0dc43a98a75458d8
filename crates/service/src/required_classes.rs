//! Finds the classes in which a request that has not been accepted would send, and whether one is required.

use std::sync::Arc;

use belfry_core::category::CategoryStore;
use belfry_core::policy::PolicySource;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_directory::categories::find_class;
use belfry_domain::Class;
use belfry_request::json;

use crate::workflows::WorkflowHandle;

type Result<T> = std::result::Result<T, StoreError>;

/// Stands for the class of a message that cannot be classified, which counts as required.
pub(crate) const UNKNOWN_CLASS: &str = "unknown";

/// The class of each message that a request would send, or `None` where it cannot be found.
pub(crate) type SendClasses = Vec<Option<Class>>;

#[derive(Clone)]
pub(crate) struct RequiredClasses {
    pub policy: PolicySource,
    pub categories: Arc<CategoryStore>,
    pub workflows: WorkflowHandle,
}

impl RequiredClasses {
    /// Returns the name of the class, or `None` if it is optional. `class` is empty if the category decides.
    pub async fn resolve(&self, owner: &Owner, class: &str, category: Option<&str>) -> Result<Option<String>> {
        Ok(first_required(vec![self.find(owner, class, category).await?]))
    }

    /// Returns the class of the workflow's first required `send` step.
    pub async fn of_workflow(&self, owner: &Owner, name: &str) -> Result<Option<String>> {
        Ok(first_required(self.workflow_classes(owner, name).await?))
    }

    pub async fn notification_classes(&self, owner: &Owner, request_json: &str) -> Result<SendClasses> {
        let Ok(request) = json::parse(request_json.as_bytes()) else { return Ok(Vec::new()) };
        let text_of = |name| request.member(name).and_then(json::Node::text);
        Ok(vec![self.find(owner, text_of("class").unwrap_or_default(), text_of("category")).await?])
    }

    pub async fn workflow_classes(&self, owner: &Owner, name: &str) -> Result<SendClasses> {
        let Some(workflow) = self.workflows.get()?.published(owner, name).await? else { return Ok(vec![None]) };
        let mut classes = Vec::new();
        for (_, send) in Vec::from_iter(workflow.sends()) {
            classes.push(self.find(owner, &send.class, send.category.as_deref()).await?);
        }
        Ok(classes)
    }

    async fn find(&self, owner: &Owner, class: &str, category: Option<&str>) -> Result<Option<Class>> {
        let policy = (self.policy)();
        let name = match category.filter(|_| class.is_empty()) {
            Some(category) => find_class(&*self.categories.all(owner).await?, &policy, None, category, true).ok(),
            None => Some(class.to_owned()),
        };
        Ok(name.and_then(|name| policy.classes.get(&name).cloned()))
    }
}

pub(crate) fn first_required(classes: SendClasses) -> Option<String> {
    classes.into_iter().find_map(|class| match class {
        Some(class) => class.required.then_some(class.name),
        None => Some(UNKNOWN_CLASS.to_owned()),
    })
}
