//! Digest items: notifications of a class that is batched into digests.

use belfry_domain::device::DEVICE_SLOT_PREFIX;
use belfry_domain::{Class, Delivery, Key, Notification, UnixMs, digest};
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::instant::rfc3339;
use belfry_request::json::Node;
use belfry_templates::cells::Cells;
use serde::Deserialize;
use serde_json::value::RawValue;

/// Maximum size of one item's data, since a digest holds the data of many.
pub const MAX_ITEM_BYTES: usize = 64 * 1024;

/// Reads the digest key and checks the other rules that differ for a digest class.
pub(super) fn read_digest_key(
    request: &mut crate::request::NewNotification<'_>,
    node: &Node<'_>,
    class: Option<&Class>,
    is_digest_class: bool,
    problems: &mut Problems,
) -> Option<String> {
    let key = request.digest.take(problems);
    let Some(class) = class else { return key };
    if !is_digest_class {
        if request.digest.is_present() {
            problems.add("/digest", format!("is allowed only in a digest class; {} is not one", class.name));
        }
        return None;
    }
    let class_name = &class.name;
    if request.content.is_present() {
        problems.add(
            "/content",
            format!("is not allowed: {class_name} is a digest class, and a digest requires a template"),
        );
    }
    if request.collapse.is_present() {
        problems.add(
            "/collapse",
            format!("is not allowed: {class_name} is a digest class, and digest items cannot replace each other"),
        );
    }
    let data_size = node.member("data").map_or(0, |node| node.raw.len());
    if data_size > MAX_ITEM_BYTES {
        let detail = format!("must be at most {MAX_ITEM_BYTES} bytes in a digest class, got {data_size}");
        problems.add("/data", detail);
    }
    key
}

/// Wraps an item's data as the template data of a one-item digest.
pub(super) fn single_item_digest_data(data: &str, received_at: UnixMs) -> String {
    build_digest_data(&[format!("{{\"at\":\"{}\",\"data\":{data}}}", rfc3339(received_at))])
}

/// Builds a digest's template data from the JSON texts of its items, each in the format used by
/// [`single_item_digest_data`].
pub fn build_digest_data<T: AsRef<str>>(items: &[T]) -> String {
    let item_jsons: Vec<&str> = items.iter().map(AsRef::as_ref).collect();
    format!("{{\"items\":[{}],\"count\":{}}}", item_jsons.join(","), items.len())
}

/// An item's stored template data: a digest of one item.
#[derive(Deserialize)]
struct DigestData<'a> {
    #[serde(borrow)]
    items: Vec<&'a RawValue>,
}

/// A digest item as it is stored. The JSON text is borrowed, so numbers keep every digit.
pub struct FrozenItem<'a> {
    pub json: &'a str,
    /// The [`Cells`] of the one-item digest, if the item is a row of a table.
    cells: Option<&'a RawValue>,
}

impl FrozenItem<'_> {
    /// Returns the number of bytes that the item adds to a digest's inputs.
    pub fn size(&self) -> usize {
        self.json.len() + self.cells.map_or(0, |cells| cells.get().len())
    }

    /// Returns the typed table cells of the item's data, if the item is a row of a table.
    pub fn cells(&self) -> Option<Cells> {
        serde_json::from_str::<Cells>(self.cells?.get()).ok()?.items.pop().flatten()
    }
}

/// Extracts the item from a notification's stored render inputs, undoing [`single_item_digest_data`].
pub fn extract_item(inputs: &str) -> Option<FrozenItem<'_>> {
    #[derive(Deserialize)]
    struct FrozenInputs<'a> {
        #[serde(borrow)]
        source: FrozenSource<'a>,
    }
    #[derive(Deserialize)]
    struct FrozenSource<'a> {
        #[serde(borrow)]
        template: FrozenTemplate<'a>,
    }
    #[derive(Deserialize)]
    struct FrozenTemplate<'a> {
        #[serde(borrow)]
        data: &'a RawValue,
        #[serde(borrow)]
        cells: Option<&'a RawValue>,
    }
    let frozen: FrozenInputs<'_> = serde_json::from_str(inputs).ok()?;
    let digest_data: DigestData<'_> = serde_json::from_str(frozen.source.template.data.get()).ok()?;
    Some(FrozenItem { json: digest_data.items.first().copied()?.get(), cells: frozen.source.template.cells })
}

/// Maps a problem in the one-item digest back to the corresponding field of the request.
pub(super) fn to_request_problem(problem: FieldProblem) -> FieldProblem {
    let pointer = match problem.pointer.strip_prefix("/data/items/0/data") {
        Some(rest) => format!("/data{rest}"),
        None if problem.pointer.starts_with("/data/") => "/data".to_owned(),
        None => problem.pointer,
    };
    FieldProblem { pointer, ..problem }
}

/// Returns the key shared by items that go into the same digest. A stored device keeps its key when its token changes.
pub(super) fn digest_group_key(notification: &Notification, delivery: &Delivery) -> Key {
    group_key_for(notification, delivery, &delivery.address_hash)
}

pub(super) fn group_key_for(notification: &Notification, delivery: &Delivery, address: &str) -> Key {
    let or_empty = |name: &Option<String>| name.clone().unwrap_or_default();
    let template = notification.template.as_ref();
    let [template_name, version, locale] = [
        template.map(|reference| &reference.name),
        template.map(|reference| &reference.version),
        template.map(|reference| &reference.locale),
    ]
    .map(|part| part.map_or("", String::as_str));
    let device_identity = format!("{}/{}", or_empty(&notification.recipient), delivery.slot);
    let address = if delivery.slot.starts_with(DEVICE_SLOT_PREFIX) { device_identity.as_str() } else { address };
    let digest_key = or_empty(&notification.digest_key);
    let channel = delivery.channel.name();
    // Preferences apply per recipient, and pauses and cancellations per group, so a digest must not mix recipients or
    // groups.
    let (recipient, group_name) = (or_empty(&notification.recipient), or_empty(&notification.group));
    // Items scheduled for later must neither be sent with items due now nor delay them.
    let scheduled_for =
        if delivery.due_at > delivery.created_at { delivery.due_at.0.to_string() } else { String::new() };
    let key = digest::digest_group_key([
        &notification.tenant,
        &notification.environment,
        &notification.class,
        &digest_key,
        template_name,
        version,
        locale,
        channel,
        address,
        &recipient,
        &group_name,
        &scheduled_for,
    ]);
    // A digest has one sender and one design, so the brand is part of the key. Without a brand the key is left
    // unchanged, so that it still matches slots that are already open.
    let key =
        notification.brand.as_deref().map_or(key, |brand| digest::digest_group_key([key.to_string().as_str(), brand]));
    // Likewise the category, whose opt-outs and unsubscribe link apply to the whole digest.
    let with_category = |category| digest::digest_group_key([key.to_string().as_str(), "category", category]);
    notification.category.as_deref().map_or(key, with_category)
}
