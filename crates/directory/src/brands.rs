//! Parses the values of a brand from a request.

use belfry_core::brand::color::Color;
use belfry_core::brand::senders::AllowedSenders;
use belfry_core::brand::{self, Brand, MAX_DATA_BYTES};
use belfry_core::message::{Mailbox, sms};
use belfry_domain::preferences::Settings;
use belfry_request::address;
use belfry_request::fields::Problems;
use belfry_request::object::request;

use crate::categories::Catalog;
use crate::preferences::request::DefaultSettings;

/// The error for a `brand` field that names no stored brand.
pub const UNKNOWN_BRAND: &str = "does not exist; create it with PUT /v1/brands/{id}";

request! {
    /// The values of a brand. All of them are plain text.
    pub struct NewBrand {
        /// Shown in the built-in templates and on the recipient's pages.
        pub name: Option<String> = line().parse(brand::parse_name).required().doc_bounds(1..=100).example("Acme"),
        /// The sender of emails that do not set `content.from`, on a domain that the operator allows for the tenant. An
        /// address without a display name gets the brand's name.
        pub from: Option<Mailbox> = line().parse(address::parse_mailbox).example("Acme <hello@acme.example>"),
        /// The Reply-To of emails that do not set `content.reply_to`.
        pub reply_to: Option<Mailbox> = line().parse(address::parse_mailbox).example("support@acme.example"),
        /// The sender of SMS: a number or name that the operator allows for the tenant.
        pub sms_from: Option<String> = line().ensure(sms::is_valid_sender, sms::SENDER_RULE).doc_bounds(1..=34),
        /// An `https` URL of an image. The built-in layout shows it 36 pixels high.
        pub logo_url: Option<String> =
            line().parse(brand::parse_logo_url).doc_bounds(..=2048).example("https://acme.example/logo.png"),
        /// The colour of buttons and links.
        pub color: Option<Color> =
            line().parse(str::parse::<Color>).doc_pattern("^#([0-9A-Fa-f]{3}){1,2}$").example("#0f766e"),
        /// Text below every email and page, such as a postal address. It may have several lines.
        pub footer: Option<String> = multiline_text(brand::MAX_FOOTER_CHARS).parse(brand::parse_footer),
        /// Your own values, which templates read as `belfry.brand.data`. At most 4 KiB.
        pub data: Option<String> = canonical_object(MAX_DATA_BYTES),
        /// Whether the brand's messages have their own preferences and unsubscribes. If omitted, it stays as it is.
        pub workspace: Option<bool> = boolean(),
        /// They apply while the brand is a workspace. If omitted, they stay as they are.
        pub defaults: Option<DefaultSettings> = nested::<DefaultSettings>(),
    }
}

/// A validated request. A program that does not know workspaces omits their fields, which must not reset them.
pub struct BrandChange {
    values: Brand,
    workspace: Option<bool>,
    defaults: Option<Settings>,
}

impl BrandChange {
    #[must_use]
    pub fn apply_to(&self, stored: Option<&Brand>) -> Brand {
        Brand {
            workspace: self.workspace.unwrap_or_else(|| stored.is_some_and(|brand| brand.workspace)),
            defaults: self.defaults.as_ref().or(stored.map(|brand| &brand.defaults)).cloned().unwrap_or_default(),
            ..self.values.clone()
        }
    }

    /// Whether the request has defaults, but does not say whether the brand is a workspace.
    #[must_use]
    pub fn presumes_workspace(&self) -> bool {
        self.workspace.is_none() && self.defaults.as_ref().is_some_and(|defaults| !defaults.is_empty())
    }
}

impl NewBrand {
    /// Returns the values that messages show. Does not check whether the brand's senders are allowed.
    #[must_use]
    pub fn into_brand(self, id: &str) -> Brand {
        let Self { name, from, reply_to, sms_from, logo_url, color, footer, data, .. } = self;
        let name = name.unwrap_or_default();
        Brand { id: id.to_owned(), name, from, reply_to, sms_from, logo_url, color, footer, data, ..Brand::default() }
    }

    pub fn validate(mut self, id: &str, tenant: &str, catalog: &Catalog, problems: &mut Problems) -> BrandChange {
        let workspace = self.workspace;
        if id == brand::DEFAULT_BRAND && workspace == Some(true) {
            problems.add("/workspace", "is not allowed for the brand `default`, which counts as no brand");
        }
        let defaults = self.defaults.take().map(|request| {
            let mut settings = Settings::default();
            problems.within("defaults", |problems| request.validate(catalog, problems)).merge_into(&mut settings);
            settings
        });
        let values = self.into_brand(id);
        check_senders(&values, tenant, &catalog.policy.senders, problems);
        BrandChange { values, workspace, defaults }
    }
}

/// Reports the brand's senders that the operator does not allow for this tenant.
fn check_senders(brand: &Brand, tenant: &str, allowed: &AllowedSenders, problems: &mut Problems) {
    if let Some(error) = allowed.email_error(tenant, brand) {
        problems.add("/from", error);
    }
    if let Some(error) = allowed.sms_error(tenant, brand) {
        problems.add("/sms_from", error);
    }
}
