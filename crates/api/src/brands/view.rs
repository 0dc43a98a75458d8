//! Request and response bodies of the brands API.

use belfry_core::brand::Brand;
use belfry_core::message::Mailbox;
use serde::Serialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

/// The values of a brand. All of them are plain text.
#[derive(ToSchema)]
pub struct NewBrand {
    /// Shown in the built-in templates and on the recipient's pages.
    #[schema(min_length = 1, max_length = 100, examples("Acme"))]
    pub name: String,
    /// The sender of emails that do not set `content.from`, on a domain that the operator allows for the tenant. An
    /// address without a display name gets the brand's name.
    #[schema(nullable = false, required = false, examples("Acme <hello@acme.example>"))]
    pub from: Option<String>,
    /// The Reply-To of emails that do not set `content.reply_to`.
    #[schema(nullable = false, required = false, examples("support@acme.example"))]
    pub reply_to: Option<String>,
    /// The sender of SMS: a number or name that the operator allows for the tenant.
    #[schema(min_length = 1, max_length = 34, nullable = false, required = false)]
    pub sms_from: Option<String>,
    /// An `https` URL of an image. The built-in layout shows it 36 pixels high.
    #[schema(max_length = 2048, nullable = false, required = false, examples("https://acme.example/logo.png"))]
    pub logo_url: Option<String>,
    /// The colour of buttons and links.
    #[schema(pattern = "^#([0-9A-Fa-f]{3}){1,2}$", nullable = false, required = false, examples("#0f766e"))]
    pub color: Option<String>,
    /// Text below every email and page, such as a postal address. It may have several lines.
    #[schema(min_length = 1, max_length = 1000, nullable = false, required = false)]
    pub footer: Option<String>,
    /// Your own values, which templates read as `belfry.brand.data`. At most 4 KiB.
    #[schema(value_type = Object, nullable = false, required = false)]
    pub data: Option<()>,
}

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
}

/// One page of brands.
#[derive(Serialize, ToSchema)]
pub struct BrandPage {
    pub data: Vec<BrandView>,
    pub has_more: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    pub next_cursor: Option<String>,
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
