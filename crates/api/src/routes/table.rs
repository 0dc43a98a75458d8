//! Every route of the API. An operation's line has its handler, its [`Region`](super::Region), and options, which are
//! methods of [`Route`]. The API reference shows a tag's operations in this order.

use belfry_admin::users::DashboardPermission::{Administer, Broadcast, Edit, Operate, Support, View};
use belfry_core::ports::api_keys::KeyPermission::{Read, Send, Templates};
use belfry_directory::slack::CALLBACK_PATH;

use super::Route;
use super::operations::operations;
use crate::api_keys;
use crate::api_reference;
use crate::brands;
use crate::broadcasts;
use crate::categories;
use crate::dead_letters;
use crate::deliveries;
use crate::engagement;
use crate::events;
use crate::health;
use crate::inbox;
use crate::integrations;
use crate::missed;
use crate::notifications;
use crate::otp;
use crate::outbox;
use crate::paging::{CURSOR_PARAMETER, PAGE_PARAMETERS};
use crate::pauses;
use crate::preferences;
use crate::privacy;
use crate::promotions;
use crate::receipts;
use crate::recipients;
use crate::repeats::Repeat::{Deduplicated, Irreversible, LastWriteWins, NoEffect};
use crate::repeats::{key, key_across_resets, key_or_token};
use crate::request::auth::{CanAdmin, CanEditTemplates, CanSend, with};
use crate::request::recipient_auth::{OwnDevices, OwnInbox, OwnPreferences, OwnSlack, OwnTopics};
use crate::request::regions::Region::{Deferred, Local, Recipient, Tenant};
use crate::request::restricted::Checked::{Codes, EachMessage, Nothing, Template, Trigger, Workflow};
use crate::reset;
use crate::restore;
use crate::schedules;
use crate::settings;
use crate::slack;
use crate::static_pages;
use crate::store;
use crate::suppressions;
use crate::templates;
use crate::topics;
use crate::webhook_endpoints;
use crate::workflows;
use crate::workflows::request::{
    RUN_LIST_PARAMETERS, RUN_PARAMETERS, TRIGGER_LIST_PARAMETERS, TRIGGER_RUN_LIST_PARAMETERS,
};

operations! {
    // Notifications
    notifications::send => Deferred, sends(), repeat(Deduplicated), restricted(Send, EachMessage);
    notifications::read => Tenant, allow(View), restricted(Read, EachMessage);
    notifications::send_batch => Deferred, sends(), repeat(Deduplicated), restricted(Send, EachMessage);
    notifications::lists::list => Tenant, query(notifications::lists::LIST_PARAMETERS), allow(View),
        restricted(Read, EachMessage);
    notifications::lists::search => Tenant, allow(Support), repeat(NoEffect);
    notifications::cancel => Tenant, allow_audited(Support), recorded_then_rerun(key::<CanSend>);
    notifications::cancellations::cancel_many => Tenant, stops(), allow_audited(Operate), recorded(key::<CanSend>);
    missed::read => Local, query(missed::PARAMETERS), allow(View);
    engagement::read => Local, query(engagement::PARAMETERS), allow(View), restricted(Read, Nothing);

    // Workflows
    workflows::definitions::put => Local, query(workflows::definitions::PUT_PARAMS), allow_audited(Edit),
        recorded(key::<CanEditTemplates>);
    workflows::triggers::trigger => Deferred, sends(), allow_audited(Operate), repeat(Deduplicated),
        restricted(Send, EachMessage);
    // The handler limits editors to their own tests.
    workflows::events::send => Tenant, allow_audited(Edit), allow_audited(Operate), repeat(Deduplicated),
        restricted(Send, Workflow);
    // The handler limits editors to their own tests.
    workflows::triggers::cancel => Tenant, stops(), allow_audited(Edit), allow_audited(Operate),
        recorded(key::<CanSend>),
        restricted(Send, Workflow);
    workflows::definitions::list => Local, allow(View);
    workflows::definitions::read => Local, query(workflows::definitions::READ_PARAMS), allow(View);
    workflows::definitions::remove => Local, allow_audited(Edit), recorded(key::<CanEditTemplates>);
    workflows::drafts::put => Local, query(workflows::definitions::PUT_PARAMS), allow(Edit),
        recorded_then_read(key::<CanEditTemplates>, workflows::drafts::read);
    workflows::drafts::read => Local, allow(View);
    workflows::drafts::remove => Local, query(workflows::drafts::DELETE_PARAMS), allow(Edit),
        recorded(key::<CanEditTemplates>);
    workflows::play::play => Local, query(RUN_PARAMETERS), allow(Edit), repeat(NoEffect);
    workflows::test_trigger::send_test => Tenant, allow_audited(Edit), repeat(Deduplicated);
    workflows::publishing::publish => Local, allow_audited(Edit), recorded(key::<CanEditTemplates>);
    workflows::publishing::versions => Local, allow(View);
    promotions::preview => Local, allow(Edit), repeat(NoEffect);
    promotions::promote => Local, allow_audited(Edit), recorded(key::<CanAdmin>);
    workflows::triggers::list => Tenant, query(TRIGGER_LIST_PARAMETERS), allow(View), restricted(Read, Workflow);
    workflows::triggers::read => Tenant, allow(View), restricted(Read, Trigger);
    workflows::triggers::read_data => Tenant, allow_audited(Operate), audit_keys(with::<CanAdmin>);
    workflows::runs::list_for_trigger => Tenant, query(TRIGGER_RUN_LIST_PARAMETERS), allow(View);
    workflows::runs::list_for_recipient => Recipient, query(RUN_LIST_PARAMETERS);
    workflows::runs::read => Tenant, query(RUN_PARAMETERS), allow(View);
    workflows::runs::count_by_step => Tenant, allow(View);
    workflows::runs::list_failed => Local, query(RUN_LIST_PARAMETERS), allow(View);
    workflows::runs::discard => Tenant, allow_audited(Operate), repeat(Irreversible);
    workflows::runs::redrive => Tenant, allow_audited(Support), recorded(key::<CanAdmin>);

    // Login codes
    otp::send => Deferred, sends(), repeat(Deduplicated), restricted(Send, Codes);
    otp::check => Tenant, repeat(Deduplicated), restricted(Send, Codes);
    otp::read_status => Tenant, allow(Support), repeat(NoEffect);
    otp::unlock => Tenant, allow_audited(Support), recorded(key::<CanAdmin>);

    // Broadcasts
    broadcasts::create => Tenant, allow_audited(Broadcast), repeat(Deduplicated);
    broadcasts::audience::upload => Tenant, query(broadcasts::UPLOAD_PARAMETERS), allow_audited(Broadcast),
        repeat(LastWriteWins);
    broadcasts::preview => Tenant, allow(Broadcast), repeat(NoEffect);
    broadcasts::start => Tenant, allow_audited(Broadcast), recorded_then_read(key::<CanSend>, broadcasts::read);
    broadcasts::read => Tenant, allow(View);
    broadcasts::results::read => Tenant, query(CURSOR_PARAMETER), allow(View);
    broadcasts::list => Tenant, allow(View);
    broadcasts::pause => Tenant, allow_audited(Broadcast), recorded_then_read(key::<CanSend>, broadcasts::read);
    broadcasts::resume => Tenant, allow_audited(Broadcast), recorded_then_read(key::<CanSend>, broadcasts::read);
    broadcasts::abort => Tenant, allow_audited(Broadcast), repeat(Irreversible);

    // Schedules
    schedules::put => Tenant, query(schedules::PUT_PARAMS), recorded_then_read(key::<CanSend>, schedules::read);
    schedules::read => Tenant;
    schedules::list => Tenant, query(PAGE_PARAMETERS), allow(View);
    schedules::pause => Tenant, allow_audited(Operate), recorded_then_read(key::<CanSend>, schedules::read);
    schedules::resume => Tenant, allow_audited(Operate), recorded_then_read(key::<CanSend>, schedules::read);
    schedules::remove => Tenant, recorded(key::<CanSend>);

    // Recipients
    recipients::put => Recipient, recorded_then_read(key::<CanSend>, recipients::read_written);
    recipients::merge::patch => Recipient, recorded_then_read(key::<CanSend>, recipients::read_written);
    recipients::merge::merge_many => Tenant, recorded(key::<CanSend>);
    recipients::list::list => Tenant, query(PAGE_PARAMETERS);
    recipients::read => Recipient;
    recipients::remove => Recipient, recorded(key::<CanSend>);
    recipients::block::put => Recipient, recorded_then_read(key::<CanSend>, recipients::block::read);
    recipients::block::read => Recipient;
    recipients::block::remove => Recipient, recorded(key::<CanSend>), audit_keys(with::<CanSend>);
    recipients::token::create_token => Recipient, repeat(NoEffect);
    recipients::register => Recipient, recorded_then_read(key_or_token::<OwnDevices>, recipients::read_registration);
    recipients::get_device => Recipient;
    recipients::remove_device => Recipient, recorded(key_or_token::<OwnDevices>);
    recipients::destinations::put => Recipient,
        recorded_then_read(key_or_token::<OwnSlack>, recipients::destinations::read);
    recipients::destinations::list => Recipient;
    recipients::destinations::read => Recipient;
    recipients::destinations::remove => Recipient, recorded(key_or_token::<OwnSlack>);
    recipients::dead_tokens::list => Tenant, query(recipients::dead_tokens::LIST_PARAMETERS);

    // Topics
    topics::update_subscribers => Tenant, recorded(key::<CanSend>);
    workflows::triggers::notify_topic => Deferred, sends(), repeat(Deduplicated);
    topics::list_subscribers => Tenant, query(PAGE_PARAMETERS);
    topics::list_topics => Tenant, query(PAGE_PARAMETERS), allow(View);
    topics::get_topic => Tenant;
    topics::put_topic => Tenant, recorded_then_read(key::<CanSend>, topics::read_written);
    topics::delete_topic => Tenant, recorded(key::<CanSend>);
    topics::list_recipient_topics => Recipient, query(PAGE_PARAMETERS);
    topics::mute => Recipient, recorded(key_or_token::<OwnTopics>);
    topics::unmute => Recipient, recorded(key_or_token::<OwnTopics>);
    topics::leave => Recipient, recorded(key_or_token::<OwnTopics>);

    // Preferences
    preferences::get_preferences => Recipient, query(preferences::PARAMETERS);
    preferences::update => Recipient, query(preferences::PARAMETERS),
        recorded_then_read(key_or_token::<OwnPreferences>, preferences::get_preferences);
    preferences::put => Recipient, query(preferences::PARAMETERS),
        recorded_then_read(key_or_token::<OwnPreferences>, preferences::get_preferences);
    preferences::link => Recipient, repeat(NoEffect);
    preferences::remove => Recipient, query(preferences::PARAMETERS), recorded(key::<CanSend>);
    preferences::resubscribe => Recipient, query(preferences::PARAMETERS),
        recorded_then_read(key_or_token::<OwnPreferences>, preferences::get_preferences), audit_keys(with::<CanSend>);

    // Categories
    categories::put => Local, allow_audited(Edit), recorded(key::<CanEditTemplates>);
    categories::read => Local, allow(View);
    categories::list => Local, allow(View);
    categories::remove => Local, allow_audited(Edit), recorded(key::<CanEditTemplates>);

    // In-app inbox
    inbox::list => Recipient, query(inbox::FILTERS);
    inbox::mark_messages => Recipient, recorded(key_or_token::<OwnInbox>);
    inbox::stream::stream_events => Recipient, query(inbox::STREAM_FILTERS);
    inbox::clear => Recipient, recorded(key::<CanSend>);
    inbox::actions::complete => Recipient, recorded(key_or_token::<OwnInbox>);
    inbox::filters::counts => Recipient, query(inbox::GROUP_FILTERS);
    inbox::actions::delete => Recipient, repeat(Irreversible);
    inbox::actions::mark_all => Recipient, recorded(key_or_token::<OwnInbox>);
    inbox::actions::snooze => Recipient, recorded(key_or_token::<OwnInbox>);
    inbox::withdrawal::withdraw => Deferred, stops(), recorded(key::<CanSend>);

    // Suppressions
    suppressions::put => Tenant, allow_audited(Operate), recorded_then_rerun(key::<CanSend>);
    suppressions::check => Tenant, allow(Support), repeat(NoEffect);
    suppressions::list => Tenant, query(PAGE_PARAMETERS), allow(View);
    suppressions::remove => Tenant, allow_audited(Support), recorded(key::<CanSend>), audit_keys(with::<CanSend>);

    // Export and erasure
    privacy::export => Local, allow_audited(Administer), repeat(NoEffect), audit_keys(with::<CanAdmin>);
    privacy::erase => Local, allow_audited(Administer), recorded(key::<CanAdmin>), audit_keys(with::<CanAdmin>);

    // Hosted pages
    preferences::pages::open_link => Local, any_query(), secret_path();
    preferences::pages::submit_link => Local, any_query(), secret_path(), repeat(LastWriteWins);
    preferences::pages::open_preferences => Local, any_query(), secret_path();
    preferences::pages::save_preferences => Local, any_query(), secret_path(), repeat(LastWriteWins);

    // Templates
    templates::put => Local, allow_audited(Edit),
        recorded_up_to(key::<CanEditTemplates>, templates::MAX_TEMPLATE_BODY_BYTES), restricted(Templates, Template);
    templates::preview::preview => Local, allow(Edit), repeat(NoEffect), restricted(Templates, Nothing);
    templates::preview::send_test => Local, allow_audited(Edit), repeat(Deduplicated);
    templates::publish => Local, allow_audited(Edit), recorded(key::<CanEditTemplates>),
        restricted(Templates, Template);
    templates::list => Local, query(PAGE_PARAMETERS), allow(View), restricted(Templates, Nothing);
    templates::read => Local, query(templates::READ_PARAMS), allow(View), restricted(Templates, Nothing);
    templates::versions => Local, allow(View), restricted(Templates, Nothing);
    templates::remove => Local, query(templates::DELETE_PARAMS), allow_audited(Edit), recorded(key::<CanEditTemplates>),
        restricted(Templates, Template);

    // Brands
    brands::put => Local, allow_audited(Edit), recorded_then_read(key::<CanEditTemplates>, brands::read);
    brands::read => Local, allow(View);
    brands::list => Local, query(CURSOR_PARAMETER), allow(View);
    // The handler keeps editors from deleting a brand that is connected to Slack.
    brands::remove => Local, allow_audited(Edit), recorded(key::<CanEditTemplates>);

    // Slack
    slack::brand::authorize => Local, repeat(NoEffect);
    slack::brand::put => Local, allow_audited(Operate), recorded_then_read(key::<CanSend>, slack::brand::read);
    slack::brand::read => Local, allow(View);
    slack::brand::channels => Local, query(CURSOR_PARAMETER);
    slack::brand::remove => Local, allow_audited(Operate), recorded(key::<CanSend>);
    slack::recipient::read => Recipient;
    slack::recipient::remove => Recipient, recorded(key_or_token::<OwnSlack>);
    slack::recipient::authorize => Recipient, repeat(NoEffect);
    slack::recipient::channels => Recipient, query(CURSOR_PARAMETER);

    // Test outbox
    outbox::list => Local, query(outbox::LIST_PARAMETERS);
    outbox::clear => Local, query(outbox::CLEAR_PARAMETERS), allow_audited(Operate), recorded(key::<CanSend>);
    outbox::get_simulated_failures => Local, allow(View);
    outbox::set_simulated_failures => Local, allow_audited(Operate), recorded(key::<CanAdmin>);
    reset::reset => Local, recorded(key_across_resets);

    // Webhook endpoints
    webhook_endpoints::put => Tenant, recorded_then_read(key::<CanSend>, webhook_endpoints::read_secret);
    webhook_endpoints::read => Tenant;
    webhook_endpoints::list => Tenant, query(CURSOR_PARAMETER), allow(View);
    webhook_endpoints::read_secret => Tenant;
    webhook_endpoints::rotate => Tenant, repeat(Deduplicated);
    webhook_endpoints::replay => Tenant, repeat(Deduplicated);
    webhook_endpoints::disable => Tenant, recorded_then_read(key::<CanSend>, webhook_endpoints::read);
    webhook_endpoints::enable => Tenant, allow_audited(Operate),
        recorded_then_read(key::<CanSend>, webhook_endpoints::read);
    webhook_endpoints::remove => Tenant, recorded(key::<CanSend>);

    // Integrations
    integrations::notify => Tenant, query(integrations::PARAMETERS), repeat(Deduplicated);
    integrations::notify_target => Tenant, query(integrations::PARAMETERS), repeat(Deduplicated);
    integrations::receive_alertmanager => Tenant, repeat(Deduplicated);
    integrations::receive_grafana => Tenant, repeat(Deduplicated);

    // Event sources
    events::list => Local, allow(View);
    events::route_test::test => Local, allow(Operate), repeat(NoEffect);
    events::pause => Local, allow_audited(Operate), recorded(key::<CanAdmin>);
    events::resume => Local, allow_audited(Operate), recorded(key::<CanAdmin>);

    // API keys
    api_keys::create => Local, allow_audited(Administer), recorded_then_rerun(key::<CanAdmin>),
        audit_keys(with::<CanAdmin>);
    api_keys::list => Local, query(PAGE_PARAMETERS), allow(Administer);
    api_keys::roll::roll => Local, allow_audited(Administer), recorded_then_rerun(key::<CanAdmin>),
        audit_keys(with::<CanAdmin>);
    api_keys::revoke => Local, allow_audited(Administer), repeat(Irreversible), audit_keys(with::<CanAdmin>);

    // Deliveries
    notifications::read_by_delivery => Tenant, allow(View), restricted(Read, EachMessage);
    deliveries::seen::report_seen => Tenant, repeat(Irreversible);
    deliveries::redrive => Tenant, allow_audited(Support), repeat(Deduplicated);
    deliveries::resolve => Tenant, allow_audited(Support), repeat(Deduplicated);
    deliveries::send_again => Tenant, allow_audited(Support), repeat(Deduplicated);
    receipts::answer_challenge => Local, any_query();
    receipts::receive => Local, any_query(), repeat(Deduplicated);

    // Pauses
    pauses::put => Local, allow_audited(Operate), recorded(key::<CanAdmin>);
    pauses::list => Local, allow(View);
    pauses::remove => Local, allow_audited(Operate), recorded(key::<CanAdmin>);

    // Dead letters
    dead_letters::list => Local, query(dead_letters::PARAMETERS), allow(View);
    dead_letters::search::search => Local, allow(View), repeat(NoEffect);
    dead_letters::read => Local, allow_audited(Administer);
    dead_letters::remove => Local, allow_audited(Operate), recorded(key::<CanAdmin>);
    dead_letters::redrives::create => Local, allow_audited(Operate), repeat(Deduplicated);
    dead_letters::redrives::start => Local, allow_audited(Operate), repeat(Irreversible);
    dead_letters::redrives::read => Local;
    dead_letters::redrives::list => Local, allow(View);
    dead_letters::redrives::resume => Local, allow_audited(Operate), repeat(Irreversible);
    dead_letters::redrives::abort => Local, allow_audited(Operate), repeat(Irreversible);

    // Settings
    settings::list => Local, allow(Administer);
    settings::put => Local, allow_audited(Administer), recorded_then_read(key::<CanAdmin>, settings::read);
    settings::read => Local, allow(Administer);
    settings::remove => Local, allow_audited(Administer), recorded(key::<CanAdmin>);
    settings::providers::check => Local, allow(Administer), repeat(NoEffect);
    settings::providers::send_test => Tenant, allow_audited(Administer), repeat(Deduplicated);
    settings::senders::check => Local, allow(Administer), repeat(NoEffect);
    settings::alerts::send_test => Local, allow(Administer), repeat(NoEffect);

    // Restore from backup
    restore::preview => Local, query(CURSOR_PARAMETER);
    restore::release => Local, repeat(Irreversible);
    restore::cancel => Local, repeat(Irreversible);

    // Store
    store::reencrypt => Local, repeat(NoEffect);

    // Health and metrics
    health::livez => Local, on_every_node();
    health::readyz => Local, query(&["verbose"]), on_every_node();
    health::metrics => Local, on_every_node();
}

/// The routes that the OpenAPI document does not list.
pub(super) fn undocumented_routes() -> Vec<Route> {
    vec![
        Route::get("/", static_pages::index).labelled(),
        Route::get("/openapi.json", api_reference::serve_document).labelled(),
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
