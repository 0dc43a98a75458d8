//! Endpoints for workflows.

pub mod definition_view;
pub(crate) mod definitions;
pub mod request;
pub mod run_view;
pub mod runs;
pub mod trigger_view;
mod triggers;

use utoipa_axum::router::OpenApiRouter;

use crate::state::SharedApi;

pub(super) fn routes() -> OpenApiRouter<SharedApi> {
    definitions::routes().merge(triggers::routes()).merge(runs::routes())
}
