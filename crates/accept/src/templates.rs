//! Loads the stored templates that requests name. Loading happens before validation, which reads no store. A name
//! without a published version is looked up in the templates folder and the built-in templates instead.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::notification::TemplateRef;
use belfry_request::json::RawJson;
use belfry_sandbox::Sandbox;
use belfry_templates::TemplateCatalog;
use futures::{StreamExt as _, stream};

use super::content_check::ContentCheck;
use super::loader::ReferenceLoader;
use super::render_cache::RenderCache;

/// Number of templates loaded concurrently.
const MAX_CONCURRENT_LOADS: usize = 16;

/// The stored template versions loaded for a set of requests.
#[derive(Default)]
pub struct LoadedTemplates {
    by_name: BTreeMap<String, Arc<TemplateCatalog>>,
    pub(super) render_cache: Option<RenderCache>,
}

impl LoadedTemplates {
    /// Creates a set with one specific template version, such as a draft. Its snapshot must have been stored.
    #[must_use]
    pub fn with_version(name: &str, catalog: Arc<TemplateCatalog>) -> Self {
        Self { by_name: [(name.to_owned(), catalog)].into(), render_cache: None }
    }

    /// Enables a render cache shared by the requests. Useful when they send the same data to many recipients.
    #[must_use]
    pub fn with_render_cache(self) -> Self {
        Self { render_cache: Some(RenderCache::default()), ..self }
    }

    /// Returns the [`ContentCheck`] for a template: that of its stored version if one was loaded, or else `fallback`
    /// (the templates folder and built-in templates).
    #[must_use]
    pub fn content_check<'a>(&'a self, name: Option<&str>, fallback: &'a dyn ContentCheck) -> &'a dyn ContentCheck {
        match name.and_then(|name| self.by_name.get(name)) {
            Some(catalog) => &**catalog,
            None => fallback,
        }
    }
}

/// Returns the template name in a request that has not been validated.
#[must_use]
pub fn find_template_name(request: RawJson<'_>) -> Option<String> {
    Some(request.member("template")?.text()?.into_owned())
}

impl ReferenceLoader {
    /// Returns the sandbox for tenants' templates, conditions and workbooks.
    #[must_use]
    pub fn sandbox(&self) -> &Sandbox {
        static IN_PROCESS: Sandbox = Sandbox::in_process();
        self.stored_templates.as_ref().map_or(&IN_PROCESS, |stored_templates| stored_templates.sandbox())
    }

    /// Loads the owner's published versions of these templates. They usually come from the node's cache.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn load_templates(&self, owner: &Owner, names: BTreeSet<String>) -> Result<LoadedTemplates, StoreError> {
        let mut templates = LoadedTemplates::default();
        let Some(stored_templates) = self.stored_templates.as_deref().filter(|_| !names.is_empty()) else {
            return Ok(templates);
        };
        if !stored_templates.is_used_by(owner).await? {
            return Ok(templates);
        }
        let load = |name: String| async move {
            let catalog = stored_templates.live(owner, &name).await?;
            Ok::<_, StoreError>(catalog.map(|catalog| (name, catalog)))
        };
        let mut loads = stream::iter(names).map(load).buffer_unordered(MAX_CONCURRENT_LOADS);
        while let Some(template) = loads.next().await {
            templates.by_name.extend(template?);
        }
        Ok(templates)
    }

    /// Returns the [`ContentCheck`] for the template version that a notification was accepted with, which may no longer
    /// be current.
    pub async fn frozen_content_check(
        &self,
        tenant: &str,
        template: Option<&TemplateRef>,
    ) -> Result<Arc<dyn ContentCheck>, StoreError> {
        if let (Some(stored), Some(template)) = (&self.stored_templates, template)
            && let Some(catalog) = stored.frozen(tenant, &template.version).await?
        {
            return Ok(catalog);
        }
        Ok(Arc::clone(&self.content_check))
    }
}
