//! Brands and categories as responses and promotions show them.

use std::collections::BTreeMap;

use belfry_core::brand::Brand;
use belfry_core::category::Category;
use belfry_core::message::Mailbox;
use belfry_request::closed_sets;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::preferences::request::{DefaultSettings, Switches};

/// A stored brand.
#[derive(Serialize, ToSchema)]
#[schema(as = Brand)]
pub struct BrandView {
    pub id: String,
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub from: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reply_to: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub sms_from: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub logo_url: Option<String>,
    /// Always in the form `#rrggbb`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub color: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub footer: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Object, nullable = false, required = false)]
    pub data: Option<Box<RawValue>>,
    /// Absent for a brand that is not a workspace and has no defaults.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub workspace: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub defaults: Option<DefaultSettings>,
}

impl From<Brand> for BrandView {
    fn from(brand: Brand) -> Self {
        Self {
            id: brand.id,
            name: brand.name,
            from: brand.from.map(format_mailbox),
            reply_to: brand.reply_to.map(format_mailbox),
            sms_from: brand.sms_from,
            logo_url: brand.logo_url,
            color: brand.color.map(|color| color.to_string()),
            footer: brand.footer,
            data: brand.data.and_then(|json| RawValue::from_string(json).ok()),
            workspace: (brand.workspace || !brand.defaults.is_empty()).then_some(brand.workspace),
            defaults: (!brand.defaults.is_empty()).then(|| (&brand.defaults).into()),
        }
    }
}

/// Formats a mailbox so that it is valid in a later request: a display name containing `,` or `;` is quoted.
fn format_mailbox(Mailbox { name, email }: Mailbox) -> String {
    match name {
        Some(name) if name.contains([',', ';']) => format!("\"{name}\" <{}>", email.0),
        Some(name) => format!("{name} <{}>", email.0),
        None => email.0,
    }
}

/// A stored category.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Category)]
pub struct CategoryView {
    pub name: String,
    pub class: String,
    /// By lowercase language tag.
    pub titles: BTreeMap<String, String>,
    pub defaults: Switches,
    /// The first is the default.
    #[schema(value_type = Vec<closed_sets::Frequency>)]
    pub frequencies: Vec<String>,
    /// Absent if the class decides.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Vec<closed_sets::Tracked>, required = false)]
    pub track: Option<Vec<String>>,
}

impl From<Category> for CategoryView {
    fn from(Category { name, class, titles, defaults, frequencies, track }: Category) -> Self {
        Self {
            name,
            class,
            titles,
            defaults: (&defaults).into(),
            frequencies: frequencies.iter().map(ToString::to_string).collect(),
            track: track.map(|track| track.iter().map(ToString::to_string).collect()),
        }
    }
}
