//! Jobs that work on stored records and send no notifications: archiving expired records, and reconciling deliveries
//! with providers' logs.

pub mod archive;
pub mod reconcile;
