//! The `find` command: lists matching notifications, newest first.

use std::collections::BTreeMap;

use belfry_api::notifications::view::{DeliveryView, NotificationView};
use belfry_client::{Method, Page, Pager, Request};
use clap::Args;
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::CommandContext;
use super::client::{Client, ServerArgs};
use super::exit::{CommandError, Exit};
use super::filters::{NotificationFilters, flag_for_pointer};
use super::terminal::{Format, OutputStyle, format_table, print, print_json_text};
use super::time_format::api_time;
use super::view::describe_destination;

#[derive(Args)]
pub struct FindArgs {
    #[command(flatten)]
    filters: NotificationFilters,
    /// With --recipient, also find what was sent to their stored email address or phone number alone
    #[arg(long, requires = "recipient")]
    include_addresses: bool,
    /// Only what reached its recipient on no channel, because it failed, expired or bounced, or its address is suppressed
    #[arg(long)]
    missed: bool,
    /// Maximum number of results, up to 100
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u16).range(1..=100))]
    limit: u16,
    /// Continue from this cursor, which is printed below a page when there are more results
    #[arg(long)]
    cursor: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

/// A page of search results, kept as raw JSON so that large numbers do not lose precision.
type RawPage = Page<Box<RawValue>>;

pub async fn run(context: &CommandContext, args: &FindArgs) -> anyhow::Result<Exit> {
    let client = Client::discover(&args.server, &context.load_config()?)?;
    let page_json = serde_json::to_string(&search(&client, args).await?)?;
    match context.output.format {
        Format::Json => print_json_text(&page_json)?,
        Format::Table => {
            print(&format_page(&context.output, &serde_json::from_str(&page_json)?, args.filters.state.is_some()))?
        }
    }
    Ok(Exit::Ok)
}

/// Searches until there are `--limit` results or no more records. One request examines a bounded number of records, so
/// its page may be short or empty.
async fn search(client: &Client, args: &FindArgs) -> Result<RawPage, CommandError> {
    let limit = usize::from(args.limit);
    let mut pager = Pager::new(args.cursor.clone());
    let mut results = RawPage::default();
    let mut filter = args.filters.to_json();
    if args.include_addresses {
        filter.insert("include_addresses".into(), true.into());
    }
    if args.missed {
        filter.insert("missed".into(), true.into());
    }
    while results.data.len() < limit {
        let request = search_request(filter.clone(), limit - results.data.len());
        let Some(response) = client.next_page(&mut pager, &request, flag_for_pointer).await? else { break };
        let mut page: RawPage = response.parse("a page of notifications")?;
        page.data.splice(..0, results.data);
        results = page;
    }
    Ok(results)
}

pub fn search_request(mut filter: Map<String, Value>, page_size: usize) -> Request {
    filter.insert("limit".into(), page_size.into());
    Request::new(Method::POST, &["notifications", "search"]).json(&filter.into())
}

/// Picks the delivery to show: the one that matched the search, or else the one that determines the notification's
/// state, since it explains what an unfinished notification is waiting for.
fn primary_delivery(notification: &NotificationView) -> Option<&DeliveryView> {
    let deliveries = &notification.deliveries;
    let matched_delivery = deliveries.iter().find(|delivery| delivery.matches == Some(true));
    matched_delivery
        .or_else(|| deliveries.iter().find(|delivery| delivery.state == notification.state))
        .or(deliveries.first())
}

/// Summarizes the states of the deliveries other than `primary`, such as ` +3: 2 accepted, 1 bounced`, so that one
/// delivery's outcome is not mistaken for the whole notification's.
fn summarize_other_deliveries(notification: &NotificationView, primary: &DeliveryView) -> String {
    let mut counts_by_state: BTreeMap<&str, usize> = BTreeMap::new();
    for delivery in notification.deliveries.iter().filter(|delivery| delivery.id != primary.id) {
        *counts_by_state.entry(&delivery.state).or_default() += 1;
    }
    let other_count: usize = counts_by_state.values().sum();
    let parts: Vec<String> = counts_by_state.iter().map(|(state, count)| format!("{count} {state}")).collect();
    if other_count == 0 { String::new() } else { format!(" +{other_count}: {}", parts.join(", ")) }
}

/// With `is_filtered_by_state`, each row shows the state that the filter matched.
fn format_page(output: &OutputStyle, page: &Page<NotificationView>, is_filtered_by_state: bool) -> String {
    if page.data.is_empty() {
        return "no notifications found\n".into();
    }
    let has_category = page.data.iter().any(|notification| notification.category.is_some());
    let has_brand = page.data.iter().any(|notification| notification.brand.is_some());
    let to_row = |notification: &NotificationView| {
        let Some(primary) = primary_delivery(notification) else { return Vec::new() };
        let destination_text = format!(
            "{} {}{}",
            primary.channel,
            describe_destination(primary),
            summarize_other_deliveries(notification, primary)
        );
        let received_at = format!("{:.0}", api_time(&notification.created_at));
        let was_sent = |delivery: &DeliveryView| ["accepted", "delivered"].contains(&delivery.state.as_str());
        let sent_on_other_channel = notification
            .deliveries
            .iter()
            .find(|delivery| was_sent(delivery) && !was_sent(primary) && delivery.channel != primary.channel);
        let reason = sent_on_other_channel.map_or_else(
            || primary.reason.clone(),
            |delivery| format!("Sent by {}. On {}: {}", delivery.channel, primary.channel, primary.reason),
        );
        let overall_state = notification.display_state.as_ref().filter(|_| primary.matches != Some(true));
        let display_state = overall_state.or(primary.display_state.as_ref()).unwrap_or(&primary.state);
        let state = if is_filtered_by_state { &notification.state } else { display_state };
        let mut row = vec![notification.id.clone(), received_at, notification.class.clone()];
        row.extend(has_category.then(|| notification.category.as_deref().unwrap_or("-").to_owned()));
        row.extend(has_brand.then(|| notification.brand.as_deref().unwrap_or("-").to_owned()));
        row.extend([output.paint_state(state), destination_text, reason]);
        row
    };
    let rows: Vec<Vec<String>> = page.data.iter().map(to_row).collect();
    let mut headers = vec!["NOTIFICATION", "RECEIVED", "CLASS"];
    headers.extend(has_category.then_some("CATEGORY"));
    headers.extend(has_brand.then_some("BRAND"));
    headers.extend(["STATE", "TO", "REASON"]);
    let mut text = format_table(output, &headers, &rows);
    if let Some(cursor) = &page.next_cursor {
        text.push_str(&format!("There are more results: run the command again with --cursor {cursor}\n"));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_shows_its_category_its_brand_and_the_state_that_was_searched_for() {
        let json = r#"{"data":[{"id":"ntf_1","class":"digest","category":"mentions","brand":"north",
            "state":"suppressed","display_state":"accepted","created_at":"2026-11-29T12:00:00Z",
            "remembered_until":"2026-12-14T12:00:00Z","deliveries":[{"id":"dlv_1","channel":"email","slot":"to",
            "address":"a…@example.com","state":"suppressed","reason":"Blocked."}]}]}"#;
        let output = OutputStyle { format: Format::Table, colour: false, width: None };
        for (is_filtered, state) in [(false, "accepted"), (true, "suppressed")] {
            let text = format_page(&output, &serde_json::from_str(json).unwrap(), is_filtered);
            let cells: Vec<_> = text.lines().flat_map(|line| line.split_whitespace().skip(3).take(3)).collect();
            assert_eq!(cells, ["CATEGORY", "BRAND", "STATE", "mentions", "north", state]);
        }
    }

    #[test]
    fn matched_delivery_is_shown_and_the_others_are_counted() {
        let render = |matched_slot: &str| {
            let delivery_json = |id: u8, slot: &str, state: &str, reason: &str| {
                format!(
                    r#"{{"id":"dlv_00000000000000000000000{id}","channel":"email","slot":"{slot}","address":"{id}…@example.com",
                        "state":"{state}","reason":"{reason}","matches":{}}}"#,
                    slot == matched_slot
                )
            };
            let deliveries = [
                delivery_json(1, "to", "accepted", "It was sent."),
                delivery_json(2, "cc/0", "suppressed", "Blocked."),
                delivery_json(3, "bcc/0", "accepted", "It was sent."),
            ];
            let json = format!(
                r#"{{"data":[{{"id":"ntf_000000000000000000000001","class":"receipt","state":"suppressed",
                    "remembered_until":"2026-12-14T12:00:00.000Z","created_at":"2026-11-29T12:00:00Z","deliveries":[{}]}}]}}"#,
                deliveries.join(",")
            );
            format_page(
                &OutputStyle { format: Format::Table, colour: false, width: None },
                &serde_json::from_str(&json).unwrap(),
                false,
            )
        };
        for (matched_slot, state, to, reason) in [
            ("to", "accepted", "email 1…@example.com +2: 1 accepted, 1 suppressed", "It was sent."),
            ("cc/0", "suppressed", "email cc 2…@example.com +2: 2 accepted", "Blocked."),
            ("bcc/0", "accepted", "email bcc 3…@example.com +2: 1 accepted, 1 suppressed", "It was sent."),
            // A search that does not filter by address.
            ("", "suppressed", "email cc 2…@example.com +2: 2 accepted", "Blocked."),
        ] {
            let text = render(matched_slot);
            let line = text.lines().nth(1).unwrap();
            assert!(
                line.contains(&format!("{state} ")) && line.contains(to) && line.ends_with(reason),
                "{matched_slot}: {text}"
            );
        }
    }
}
