//! AWS credentials and request signing (Signature Version 4), built on AWS's own crates.

mod credentials;
mod error_code;
mod http_client;
mod partition;
mod signer;

pub use self::credentials::{AwsCredentials, CredentialsError, KeySource};
pub use self::error_code::error_code;
pub use self::partition::{is_aws_host, region_domain};
pub use self::signer::{Signer, is_valid_access_key_id, is_valid_region};
