//! Every route of the API. An operation's line has its handler, its [`Region`](super::Region), and options, which are
//! methods of [`Route`]. The API reference shows a tag's operations in this order.

use belfry_admin::users::DashboardPermission::{Administer, Edit, Operate, Support, View};
use belfry_directory::slack::CALLBACK_PATH;

use super::Region::{Deferred, Local, Recipient, Tenant};
use super::Route;
use super::operations::operations;
use crate::paging::{CURSOR_PARAMETER, PAGE_PARAMETERS};
use crate::workflows::request::{RUN_LIST_PARAMETERS, RUN_PARAMETERS};
use crate::{
    api_keys, api_reference, brands, broadcasts, categories, dead_letters, deliveries, engagement, events, health,
    inbox, integrations, notifications, openapi, otp, outbox, pauses, preferences, privacy, promotions, receipts,
    recipients, reset, restore, schedules, slack, static_pages, store, suppressions, templates, topics,
    webhook_endpoints, workflows,
};

operations! {
    // Notifications
    notifications::send => Deferred, sends();
    notifications::read => Tenant, allow(View);
    notifications::send_batch => Deferred, sends();
    notifications::lists::list => Tenant, query(notifications::lists::LIST_PARAMETERS), allow(View);
    notifications::lists::search => Tenant, allow(Support);
    notifications::cancel => Tenant, allow_audited(Support);
    notifications::cancellations::cancel_many => Tenant, allow_audited(Operate);
    engagement::read => Local, query(engagement::PARAMETERS), allow(View);

    // Workflows
    workflows::definitions::put => Local, query(workflows::definitions::PUT_PARAMS), allow_audited(Edit);
    workflows::triggers::trigger => Deferred, sends(), allow_audited(Operate);
    // The handler limits editors to their own tests.
    workflows::events::send => Tenant, allow_audited(Edit), allow_audited(Operate);
    // The handler limits editors to their own tests.
    workflows::triggers::cancel => Tenant, allow_audited(Edit), allow_audited(Operate);
    workflows::definitions::list => Local, allow(View);
    workflows::definitions::read => Local, query(workflows::definitions::READ_PARAMS), allow(View);
    workflows::definitions::remove => Local, allow_audited(Edit);
    workflows::drafts::put => Local, query(workflows::definitions::PUT_PARAMS), allow(Edit);
    workflows::drafts::read => Local, allow(View);
    workflows::drafts::remove => Local, query(workflows::drafts::DELETE_PARAMS), allow(Edit);
    workflows::play::play => Local, query(RUN_PARAMETERS), allow(Edit);
    workflows::test_trigger::send_test => Tenant, allow_audited(Edit);
    workflows::publishing::publish => Local, allow_audited(Edit);
    workflows::publishing::versions => Local, allow(View);
    promotions::preview => Local, allow(Edit);
    promotions::promote => Local, allow_audited(Edit);
    workflows::triggers::list => Tenant, query(PAGE_PARAMETERS), allow(View);
    workflows::triggers::read => Tenant, allow(View);
    workflows::triggers::read_data => Tenant, allow_audited(Operate);
    workflows::runs::list_for_trigger => Tenant, query(RUN_LIST_PARAMETERS), allow(View);
    workflows::runs::list_for_recipient => Recipient, query(RUN_LIST_PARAMETERS);
    workflows::runs::read => Tenant, query(RUN_PARAMETERS), allow(View);
    workflows::runs::count_by_step => Tenant, allow(View);
    workflows::runs::list_failed => Local, query(RUN_LIST_PARAMETERS), allow(View);
    workflows::runs::discard => Tenant, allow_audited(Operate);
    workflows::runs::redrive => Tenant, allow_audited(Support);

    // Login codes
    otp::send => Deferred, sends();
    otp::check => Tenant;
    otp::read_status => Tenant, allow(Support);
    otp::unlock => Tenant, allow_audited(Support);

    // Broadcasts
    broadcasts::create => Tenant, allow_audited(Operate);
    broadcasts::audience::upload => Tenant, query(broadcasts::UPLOAD_PARAMETERS), allow_audited(Operate);
    broadcasts::preview => Tenant, allow(Operate);
    broadcasts::start => Tenant, allow_audited(Operate);
    broadcasts::read => Tenant, allow(View);
    broadcasts::list => Tenant, allow(View);
    broadcasts::pause => Tenant, allow_audited(Operate);
    broadcasts::resume => Tenant, allow_audited(Operate);
    broadcasts::abort => Tenant, allow_audited(Operate);

    // Schedules
    schedules::put => Tenant, query(schedules::PUT_PARAMS);
    schedules::read => Tenant;
    schedules::list => Tenant, query(PAGE_PARAMETERS), allow(View);
    schedules::pause => Tenant, allow_audited(Operate);
    schedules::resume => Tenant, allow_audited(Operate);
    schedules::remove => Tenant;

    // Recipients
    recipients::put => Recipient;
    recipients::merge::patch => Recipient;
    recipients::merge::merge_many => Tenant;
    recipients::list::list => Tenant, query(PAGE_PARAMETERS);
    recipients::read => Recipient;
    recipients::remove => Recipient;
    recipients::token::create_token => Recipient;
    recipients::register => Recipient;
    recipients::get_device => Recipient;
    recipients::remove_device => Recipient;
    recipients::destinations::put => Recipient;
    recipients::destinations::list => Recipient;
    recipients::destinations::read => Recipient;
    recipients::destinations::remove => Recipient;
    recipients::dead_tokens::list => Tenant, query(recipients::dead_tokens::LIST_PARAMETERS);

    // Topics
    topics::update_subscribers => Tenant;
    workflows::triggers::notify_topic => Deferred, sends();
    topics::list_subscribers => Tenant, query(PAGE_PARAMETERS);
    topics::list_topics => Tenant, query(PAGE_PARAMETERS), allow(View);
    topics::get_topic => Tenant;
    topics::put_topic => Tenant;
    topics::delete_topic => Tenant;
    topics::list_recipient_topics => Recipient, query(PAGE_PARAMETERS);
    topics::mute => Recipient;
    topics::unmute => Recipient;
    topics::leave => Recipient;

    // Preferences
    preferences::get_preferences => Recipient, query(preferences::PARAMETERS);
    preferences::update => Recipient, query(preferences::PARAMETERS);
    preferences::put => Recipient, query(preferences::PARAMETERS);
    preferences::link => Recipient;
    preferences::remove => Recipient, query(preferences::PARAMETERS);
    preferences::resubscribe => Recipient, query(preferences::PARAMETERS);

    // Categories
    categories::put => Local, allow_audited(Edit);
    categories::read => Local, allow(View);
    categories::list => Local, allow(View);
    categories::remove => Local, allow_audited(Edit);

    // In-app inbox
    inbox::list => Recipient, query(inbox::FILTERS);
    inbox::mark_messages => Recipient;
    inbox::stream::stream_events => Recipient, query(inbox::STREAM_FILTERS);
    inbox::token => Recipient;
    inbox::clear => Recipient;
    inbox::actions::complete => Recipient;
    inbox::filters::counts => Recipient, query(inbox::GROUP_FILTERS);
    inbox::actions::delete => Recipient;
    inbox::actions::mark_all => Recipient;
    inbox::actions::snooze => Recipient;
    inbox::withdrawal::withdraw => Deferred;

    // Suppressions
    suppressions::put => Tenant;
    suppressions::check => Tenant, allow(Support);
    suppressions::list => Tenant, query(PAGE_PARAMETERS), allow(View);
    suppressions::remove => Tenant, allow_audited(Support);

    // Export and erasure
    privacy::export => Local, allow_audited(Administer);
    privacy::erase => Local, allow_audited(Administer);

    // Hosted pages
    preferences::pages::open_link => Local, any_query(), secret_path();
    preferences::pages::submit_link => Local, any_query(), secret_path();
    preferences::pages::open_preferences => Local, any_query(), secret_path();
    preferences::pages::save_preferences => Local, any_query(), secret_path();

    // Templates
    templates::put => Local, allow_audited(Edit);
    templates::preview::preview => Local, allow(Edit);
    templates::preview::send_test => Local, allow_audited(Edit);
    templates::publish => Local, allow_audited(Edit);
    templates::list => Local, query(PAGE_PARAMETERS), allow(View);
    templates::read => Local, query(templates::READ_PARAMS), allow(View);
    templates::versions => Local, allow(View);
    templates::remove => Local, query(templates::DELETE_PARAMS), allow_audited(Edit);

    // Brands
    brands::put => Local, allow_audited(Edit);
    brands::read => Local, allow(View);
    brands::list => Local, query(CURSOR_PARAMETER), allow(View);
    brands::remove => Local, allow_audited(Edit);

    // Slack
    slack::brand::authorize => Local;
    slack::brand::put => Local, allow_audited(Operate);
    slack::brand::read => Local, allow(View);
    slack::brand::channels => Local, query(CURSOR_PARAMETER);
    slack::brand::remove => Local, allow_audited(Operate);
    slack::recipient::read => Recipient;
    slack::recipient::remove => Recipient;
    slack::recipient::authorize => Recipient;
    slack::recipient::channels => Recipient, query(CURSOR_PARAMETER);

    // Test outbox
    outbox::list => Local, query(outbox::LIST_PARAMETERS);
    outbox::clear => Local, query(outbox::CLEAR_PARAMETERS), allow_audited(Operate);
    outbox::get_simulated_failures => Local, allow(View);
    outbox::set_simulated_failures => Local, allow_audited(Operate);
    reset::reset => Local;

    // Webhook endpoints
    webhook_endpoints::put => Tenant;
    webhook_endpoints::read => Tenant;
    webhook_endpoints::list => Tenant, query(CURSOR_PARAMETER), allow(View);
    webhook_endpoints::read_secret => Tenant;
    webhook_endpoints::rotate => Tenant;
    webhook_endpoints::replay => Tenant;
    webhook_endpoints::disable => Tenant;
    webhook_endpoints::enable => Tenant, allow_audited(Operate);
    webhook_endpoints::remove => Tenant;

    // Integrations
    integrations::notify => Tenant, query(integrations::PARAMETERS);
    integrations::notify_target => Tenant, query(integrations::PARAMETERS);
    integrations::receive_alertmanager => Tenant;
    integrations::receive_grafana => Tenant;

    // Event sources
    events::list => Local;
    events::pause => Local, allow_audited(Operate);
    events::resume => Local, allow_audited(Operate);

    // API keys
    api_keys::create => Local, allow_audited(Administer);
    api_keys::list => Local, query(PAGE_PARAMETERS), allow(Administer);
    api_keys::revoke => Local, allow_audited(Administer);

    // Deliveries
    notifications::read_by_delivery => Tenant, allow(View);
    deliveries::seen::report_seen => Tenant;
    deliveries::redrive => Tenant, allow_audited(Support);
    deliveries::resolve => Tenant, allow_audited(Support);
    deliveries::send_again => Tenant, allow_audited(Support);
    receipts::answer_challenge => Local, any_query();
    receipts::receive => Local, any_query();

    // Pauses
    pauses::put => Local, allow_audited(Operate);
    pauses::list => Local, allow(View);
    pauses::remove => Local, allow_audited(Operate);

    // Dead letters
    dead_letters::list => Local, query(dead_letters::PARAMETERS), allow(View);
    dead_letters::read => Local;
    dead_letters::remove => Local, allow_audited(Operate);
    dead_letters::redrives::create => Local, allow_audited(Operate);
    dead_letters::redrives::start => Local, allow_audited(Operate);
    dead_letters::redrives::read => Local;
    dead_letters::redrives::list => Local, allow(View);
    dead_letters::redrives::resume => Local, allow_audited(Operate);
    dead_letters::redrives::abort => Local, allow_audited(Operate);

    // Restore from backup
    restore::preview => Local, query(CURSOR_PARAMETER);
    restore::release => Local;
    restore::cancel => Local;

    // Store
    store::reencrypt => Local;
    store::upgrade::upgrade => Local;

    // Health and metrics
    health::livez => Local, on_every_node();
    health::readyz => Local, query(&["verbose"]), on_every_node();
    health::metrics => Local, on_every_node();
}

/// The routes that the OpenAPI document does not list.
pub(super) fn undocumented_routes() -> Vec<Route> {
    vec![
        Route::get("/", static_pages::index).labelled(),
        Route::get("/openapi.json", openapi::serve_document).labelled(),
        Route::get("/docs", api_reference::page).labelled(),
        Route::get("/docs/main.js", api_reference::main_script),
        Route::get("/docs/scalar.js", api_reference::viewer_script),
        Route::get("/docs/problems", static_pages::problems_page).labelled(),
        Route::get("/admin/outbox", static_pages::outbox_page),
        Route::get("/inbox.js", inbox::serve_widget_script).labelled(),
        Route::get("/u/{token}/click", engagement::links::click).labelled().secret_path(),
        Route::get("/u/{token}/open", engagement::links::open).labelled().secret_path(),
        Route::get(CALLBACK_PATH, slack::callback::complete).labelled(),
        Route::post("/notify/", integrations::notify).region(Tenant),
    ]
}
