//! Applies a brand to a notification's messages. The brand is a snapshot taken when the notification was accepted.

use std::sync::LazyLock;

use belfry_core::brand::Brand;
use belfry_core::brand::color::Color;
use belfry_core::message::{Mailbox, RenderedContent};
use minijinja::Value;

use crate::json::{Json, MAX_DEPTH, validate};
use crate::value::{NumberMode, from_json};

static EMPTY_BRAND_VALUE: LazyLock<Value> = LazyLock::new(|| to_value(&Brand::default()));

/// Returns the template variable `belfry.brand`. It has the same members with and without a brand; those that are not
/// set are `none`.
pub fn template_value(brand: Option<&Brand>) -> Value {
    brand.map_or_else(|| EMPTY_BRAND_VALUE.clone(), to_value)
}

fn to_value(brand: &Brand) -> Value {
    let text_value =
        |text: Option<&str>| text.filter(|text| !text.is_empty()).map_or_else(|| Value::from(()), Value::from);
    let address_value = |mailbox: Option<&Mailbox>| text_value(mailbox.map(|mailbox| mailbox.email.0.as_str()));
    let color_value =
        |variant: fn(Color) -> Color| text_value(brand.color.map(|color| variant(color).to_string()).as_deref());
    let data = validate(brand.data.as_deref().unwrap_or("{}"), MAX_DEPTH).map_or(Json::Null, Json::from);
    Value::from_pairs([
        ("id", text_value(Some(brand.id.as_str()))),
        ("name", text_value(Some(brand.name.as_str()))),
        ("from", address_value(brand.from.as_ref())),
        ("reply_to", address_value(brand.reply_to.as_ref())),
        ("sms_from", text_value(brand.sms_from.as_deref())),
        ("logo_url", text_value(brand.logo_url.as_deref())),
        ("color", color_value(std::convert::identity)),
        ("text_color", color_value(Color::text_color)),
        ("link_color", color_value(Color::on_light)),
        ("dark_link_color", color_value(Color::on_dark)),
        ("footer", text_value(brand.footer.as_deref())),
        // Use the template engine's own number type, so that comparisons in templates are numeric.
        ("data", from_json(&data, NumberMode::Float).0),
    ])
}

/// Fills in the brand's senders where the request has set none.
pub fn with_senders(mut message: RenderedContent, brand: Option<&Brand>) -> RenderedContent {
    match (&mut message, brand) {
        (RenderedContent::Email(email), Some(brand)) => {
            email.from = email.from.take().or_else(|| brand.email_sender());
            if email.reply_to.is_empty() {
                email.reply_to.extend(brand.reply_to.clone());
            }
        }
        (RenderedContent::Sms { from, .. }, Some(brand)) => from.clone_from(&brand.sms_from),
        _ => {}
    }
    message
}
