//! The switches with which an admin lets the support role reveal messages and correct profiles.

use axum::Json;
use axum::extract::{Request, State};
use belfry_admin::support_access::SupportAccess;
use belfry_api::problem::Problem;
use belfry_api::state::SharedApi;
use belfry_request::object::request;

use crate::AdminExtension;

request! {
    struct Switches {
        reveal: Option<bool> = boolean().required(),
        edit_profiles: Option<bool> = boolean().required(),
    }
}

pub(crate) async fn read(State(api): State<SharedApi>, admin: AdminExtension) -> Result<Json<SupportAccess>, Problem> {
    api.call_store("users", SupportAccess::load(&admin.deps.vault)).await.map(Json)
}

pub(crate) async fn update(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    request: Request,
) -> Result<(), Problem> {
    let access = api
        .parse_fields(request, |Switches { reveal, edit_profiles }, _| {
            Some(SupportAccess { reveal: reveal?, edit_profiles: edit_profiles? })
        })
        .await?;
    api.call_store("users", admin.set_support_access(access)).await
}
