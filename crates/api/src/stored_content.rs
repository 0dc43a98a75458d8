//! Loads the stored recipients, brands and templates that a request body refers to.

use belfry_accept::brands::LoadedBrands;
use belfry_accept::references::References;
use belfry_accept::stored_recipients::{RequestContext, StoredRecipients};
use belfry_accept::templates::LoadedTemplates;
use belfry_request::caller::Caller;

use crate::problem::Problem;
use crate::state::Api;

#[derive(Default)]
pub(crate) struct StoredContent {
    recipients: StoredRecipients,
    pub brands: LoadedBrands,
    pub templates: LoadedTemplates,
}

impl StoredContent {
    /// Loads what `references` names, and the default brand.
    pub async fn load(api: &Api, caller: &Caller, references: References) -> Result<Self, Problem> {
        let References { recipients, brands, templates, .. } = references;
        let mut content = Self::default();
        if !recipients.is_empty() {
            content.recipients = api
                .call_store("recipient", api.deps.services.loader.load_stored_recipients(caller, recipients))
                .await?;
        }
        content.brands = api.call_store("brand", api.deps.services.loader.load_brands(caller, brands)).await?;
        if !templates.is_empty() {
            content.templates =
                api.call_store("template", api.deps.services.loader.load_templates(&caller.owner(), templates)).await?;
        }
        Ok(content)
    }

    pub const fn context<'a>(&'a self, caller: &'a Caller) -> RequestContext<'a> {
        RequestContext { caller, recipients: &self.recipients, brands: &self.brands, templates: &self.templates }
    }
}
