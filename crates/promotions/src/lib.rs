//! Copies published definitions from one of a tenant's environments to another. The design is in
//! `docs/decisions/workflows.md#a-promotion-stores-no-progress`.

mod environment;
mod error;
mod plan;
mod planner;
mod request;
mod stores;
pub mod view;

pub use environment::Environment;
pub use error::PromotionError;
pub use plan::{MAX_CHANGES, Plan};
pub use planner::Planner;
pub use request::NewPromotion;
pub use stores::{CallRunner, StoreCall, Stores};
