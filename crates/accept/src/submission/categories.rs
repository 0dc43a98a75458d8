//! Finds the class of a request that names a category. Only such a request reads the node's cache of categories.

use belfry_directory::categories::find_class;
use belfry_request::fields::Problems;

use crate::request::NewNotification;
use crate::submission::ValidationContext;
use crate::unreadable;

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
