//! Builds the drafts that authors save and preview.

use std::sync::Arc;

use belfry_core::ports::deliveries::Owner;
use belfry_sandbox::{Purpose, Requester};

use super::StoredTemplates;
use super::draft::{CompileDraft, Draft};
use crate::files::template_error;
use crate::folder::FilesByPath;
use crate::lint::ClassPages;
use crate::template::Execution;
use crate::{TemplateCatalog, TemplateError};

/// Maximum number of folder templates that are linted at once: half of the template threads.
pub(super) const MAX_CONCURRENT_LINTS: usize = 2;
const LIMIT_HINT: &str = "use fewer includes, elements or loop iterations, or shorter styles";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AuthoringError {
    /// The files are not a valid template.
    Invalid(Vec<TemplateError>),
    /// The job could not run. A retry may succeed.
    Busy(String),
}

impl StoredTemplates {
    /// Validates, compiles and lints files without storing them.
    ///
    /// # Errors
    /// [`AuthoringError`].
    pub async fn compile(
        &self,
        owner: &Owner,
        name: &str,
        files: FilesByPath,
        classes: ClassPages,
    ) -> Result<Draft, AuthoringError> {
        let job = CompileDraft::new(name, files, &self.folder(), classes).map_err(AuthoringError::Invalid)?;
        let compiled = match self.sandbox.run(Requester::new(&owner.tenant, Purpose::Authoring), job, None).await {
            Ok(compiled) => compiled,
            Err(error) if error.is_limit() => {
                let message = format!("compiling the template and rendering its sample {error}; {LIMIT_HINT}");
                Err(vec![template_error(name, "", message)])
            }
            Err(error) => return Err(AuthoringError::Busy(format!("compiling {error}"))),
        };
        let (version, summary) = compiled.map_err(AuthoringError::Invalid)?;
        let files = version.clone().into_compiled_files();
        let template = summary.into_template(files, Execution::Sandbox(self.sandbox.clone()));
        Ok(Draft { version, catalog: Arc::new(TemplateCatalog::new(vec![Arc::new(template)])) })
    }

    /// Returns a folder or built-in template as a draft, with the files needed to store an identical copy.
    ///
    /// # Errors
    /// [`AuthoringError::Busy`].
    pub async fn draft_from_folder(&self, name: &str, classes: ClassPages) -> Result<Option<Draft>, AuthoringError> {
        let name = name.to_owned();
        let folder = self.folder();
        let permit = self.lint_permits.clone().acquire_owned().await;
        // The job owns the permit, so it is held even if the caller disconnects.
        let job = move || {
            let _permit = permit;
            Draft::from_folder(&folder, &name, &classes)
        };
        tokio::task::spawn_blocking(job).await.map_err(|_| AuthoringError::Busy("the job failed unexpectedly".into()))
    }
}
