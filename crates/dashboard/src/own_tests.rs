//! Decides who may open a message. A user who may not view messages can still open the tests sent to themselves.

use belfry_admin::users::{DashboardPermission, Session};
use belfry_api::problem::{Code, Problem};
use belfry_api::state::Api;
use belfry_api::workflows::test_recipient_id;
use belfry_directory::categories::SECURITY_TEMPLATES;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::workflow::TEST_SUFFIX;
use belfry_domain::{ChannelKind, Delivery, Notification};
use belfry_request::address;
use belfry_request::caller::Caller;

/// Whether the user requested the notification, and it went to nobody else.
pub(crate) fn is_own_test(api: &Api, session: &Session, caller: &Caller, record: &NotificationRecord) -> bool {
    let notification = &record.notification;
    if notification.requested_by.as_ref() != Some(&caller.key_id) {
        return false;
    }
    if let Some(workflow) = &notification.workflow {
        return workflow.name.ends_with(TEST_SUFFIX)
            && notification.recipient == Some(test_recipient_id(&session.name));
    }
    let own_hashes = address::all_hashes(&api.platform.secret, ChannelKind::Email, &session.name);
    let is_to_user =
        |delivery: &Delivery| delivery.channel == ChannelKind::Email && own_hashes.contains(&delivery.address_hash);
    record.deliveries.iter().all(is_to_user)
}

/// Checks that the user may view the notification's content.
pub(crate) fn authorize_content(
    api: &Api,
    session: &Session,
    caller: &Caller,
    record: &NotificationRecord,
) -> Result<(), Problem> {
    let has_permission = |permission| session.permissions.contains(&permission);
    if has_permission(DashboardPermission::Operate) || is_own_test(api, session, caller, record) {
        return Ok(());
    }
    if !has_permission(DashboardPermission::Reveal) {
        return Err(Problem::new(Code::Forbidden, "Your role can open only the tests that you sent to yourself."));
    }
    if is_sensitive(api, &record.notification) {
        let detail = "Your role cannot open sensitive messages, because they can give access to an account.";
        return Err(Problem::new(Code::Forbidden, detail));
    }
    Ok(())
}

/// Whether the message can give access to an account, by its class or its template.
pub(crate) fn is_sensitive(api: &Api, notification: &Notification) -> bool {
    (api.platform.policy)().is_sensitive(&notification.class)
        || notification.template.as_ref().is_some_and(|template| SECURITY_TEMPLATES.contains(&template.name.as_str()))
}
