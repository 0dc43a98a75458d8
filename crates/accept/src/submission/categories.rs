//! Finds the class of a request that names a category. Only such a request reads the node's cache of categories.

use belfry_core::ports::deliveries::Owner;
use belfry_directory::categories::find_class;
use belfry_request::fields::{FieldProblem, Problems};

use super::request::NewNotification;
use super::submission::ValidationContext;
use super::{IntakeService, unreadable};

/// Reads `class` and `category`. Returns the class's name, and the category's if it differs. Problems with a stored
/// category are transient, so that a retry of an accepted request is still a duplicate.
pub(super) async fn read_class_and_category(
    request: &mut NewNotification<'_>,
    context: ValidationContext<'_>,
    problems: &mut Problems,
) -> Option<(String, Option<String>)> {
    if !request.category.is_present() {
        return Some((request.class.take_required(problems)?, None));
    }
    let class = request.class.take(problems);
    let name = request.category.take(problems)?;
    let class = match Box::pin(context.categories.all(&context.request_context.caller.owner())).await {
        Ok(categories) => find_class(&categories, context.policy, class.as_deref(), &name, context.is_accepted_work),
        Err(_) => Err(unreadable::category()),
    };
    let class = class.map_err(|problem| problems.add_transient(problem)).ok()?;
    let category = (name != class).then_some(name);
    Some((class, category))
}

impl IntakeService {
    /// Returns the class in which the business keys of a category are unique, even after its deletion.
    pub(super) async fn business_key_class(&self, owner: &Owner, category: &str) -> Result<String, FieldProblem> {
        let categories = self.directory.categories.all(owner).await.map_err(|_| unreadable::category())?;
        match categories.find(category) {
            Some(category) => Ok(category.class.clone()),
            None => find_class(&categories, &(self.platform.policy)(), None, category, false),
        }
    }
}
