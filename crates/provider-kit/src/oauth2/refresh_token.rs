//! Tracks a refresh token that the authorization server may replace whenever it is used.
//!
//! A replaced token is written back to its file and not to the store, because alerts and `doctor` must work without the
//! store.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, fchown};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use parking_lot::{Mutex, MutexGuard};
use secrecy::{ExposeSecret as _, SecretString};

use super::OAuth2Config;
use crate::setting::reread_secret;

/// The refresh tokens in use. A provider that is rebuilt by a reload continues with its predecessor's token.
#[derive(Default)]
pub(super) struct RefreshTokens(Mutex<Vec<Weak<RefreshToken>>>);

impl RefreshTokens {
    /// Returns the shared token for this configuration, creating it if no provider uses it yet.
    pub fn get(&self, config: &OAuth2Config) -> Arc<RefreshToken> {
        let configured_token: SecretString =
            config.refresh_token.as_ref().map_or("", |token| token.expose_secret().trim()).into();
        let matches_config = |token: &Arc<RefreshToken>| {
            token.file == config.refresh_token_file
                && (token.file.is_some() || token.lock().stored.expose_secret() == configured_token.expose_secret())
        };
        let mut tokens = self.0.lock();
        tokens.retain(|token| token.strong_count() > 0);
        if let Some(token) = tokens.iter().filter_map(Weak::upgrade).find(matches_config) {
            return token;
        }
        let state = TokenState { latest: configured_token.clone(), stored: configured_token, save_error: None };
        let token = Arc::new(RefreshToken { file: config.refresh_token_file.clone(), state: Mutex::new(state) });
        tokens.push(Arc::downgrade(&token));
        token
    }
}

pub(super) struct RefreshToken {
    file: Option<PathBuf>,
    state: Mutex<TokenState>,
}

struct TokenState {
    latest: SecretString,
    /// The token that was last read from the file or the environment. It is older than `latest` if saving `latest`
    /// failed.
    stored: SecretString,
    save_error: Option<String>,
}

impl RefreshToken {
    /// Returns the token to use. A token that an operator or another process has put in the file takes precedence.
    pub async fn current(&self) -> SecretString {
        if let Some(file) = &self.file
            && let Some(text) = reread_secret(file).await
        {
            let (token_in_file, mut state) = (text.expose_secret().trim(), self.lock());
            if token_in_file != state.stored.expose_secret() {
                *state = TokenState { latest: token_in_file.into(), stored: token_in_file.into(), save_error: None };
            }
        }
        self.lock().latest.clone()
    }

    /// Switches to a token that the server has issued, and saves it to the file if there is one.
    pub async fn rotate(&self, replacement: SecretString) {
        let previous_token = std::mem::replace(&mut self.lock().latest, replacement.clone());
        let is_new = previous_token.expose_secret() != replacement.expose_secret();
        let Some(file) = self.file.clone().filter(|_| is_new) else { return };
        let contents = replacement.clone();
        let result = tokio::task::spawn_blocking(move || replace_file(&file, contents.expose_secret())).await;
        let mut state = self.lock();
        state.save_error = result.unwrap_or_else(|error| Err(error.into())).err().map(|error| error.to_string());
        if state.save_error.is_none() {
            state.stored = replacement;
        }
    }

    pub fn save_error(&self) -> Option<String> {
        self.lock().save_error.clone()
    }

    fn lock(&self) -> MutexGuard<'_, TokenState> {
        self.state.lock()
    }
}

/// Replaces a file atomically and durably, keeping its owner and permissions. Fails if the file is read-only.
fn replace_file(path: &Path, line: &str) -> io::Result<()> {
    let path = fs::canonicalize(path)?;
    let original_metadata = fs::metadata(&path)?;
    if original_metadata.permissions().readonly() {
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, "the file is read-only"));
    }
    let temporary_path = path.with_added_extension(format!("{}.tmp", std::process::id()));
    // A crashed process with the same id may have left its temporary file behind.
    fs::remove_file(&temporary_path).ok();
    let mut file = File::options().write(true).create_new(true).mode(0o600).open(&temporary_path)?;
    let result = fchown(&file, Some(original_metadata.uid()), Some(original_metadata.gid()))
        .and_then(|()| file.set_permissions(original_metadata.permissions()))
        .and_then(|()| writeln!(file, "{line}"))
        .and_then(|()| file.sync_all())
        .and_then(|()| fs::rename(&temporary_path, &path));
    if result.is_err() {
        fs::remove_file(&temporary_path).ok();
    }
    result?;
    path.parent().map_or(Ok(()), |directory| File::open(directory)?.sync_all())
}
