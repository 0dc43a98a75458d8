//! The responses of the Slack routes.

use belfry_core::slack::connections::Connection;
use belfry_request::instant::rfc3339;
use serde::Serialize;
use utoipa::ToSchema;

use crate::paging::{Page, page};

#[derive(Serialize, ToSchema)]
pub struct SlackConnection {
    brand: String,
    /// `connected`, or `revoked` once Slack has rejected the token. The brand's Slack messages then wait.
    status: String,
    team_id: String,
    team_name: String,
    scopes: Vec<String>,
    #[schema(format = DateTime)]
    connected_at: String,
}

impl SlackConnection {
    pub fn new(brand: String, connection: Connection) -> Self {
        let Connection { team_id, team_name, scopes, connected_at, revoked_at, .. } = connection;
        let status = if revoked_at.is_some() { "revoked" } else { "connected" }.to_owned();
        Self { brand, status, team_id, team_name, scopes, connected_at: rfc3339(connected_at) }
    }
}

#[derive(Serialize, ToSchema)]
pub struct SlackAuthorization {
    pub url: String,
    #[schema(format = DateTime)]
    pub expires_at: String,
}

#[derive(Serialize, ToSchema)]
pub struct SlackChannel {
    pub id: String,
    pub name: String,
    pub is_private: bool,
}

page!(SlackChannelPage = Page<SlackChannel>);
