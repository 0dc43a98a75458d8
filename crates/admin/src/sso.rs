//! Single sign-on through an identity provider. The values that tie the provider's response to the browser (state,
//! nonce, PKCE verifier) are encrypted and held by that browser, so any node can handle the response and
//! unauthenticated clients cause no writes to the store.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use belfry_domain::{UnixMs, hex};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::users::{Role, is_valid_user_name};
use crate::{Admin, document_key};

/// How long a user has to sign in at the identity provider.
pub const SIGN_IN_TIMEOUT: Duration = Duration::from_secs(600);

/// The state of one sign-in at the identity provider.
#[derive(Serialize, Deserialize)]
pub struct SignInAttempt {
    pub state: String,
    pub nonce: String,
    pub verifier: String,
    /// The URL that the provider redirects the browser back to.
    #[serde(rename = "back")]
    pub redirect_uri: String,
    #[serde(rename = "until")]
    expires_at: UnixMs,
}

/// An identity provider. Errors are text for the audit log and contain no code or token.
#[async_trait]
pub trait IdentityProvider: Send + Sync + 'static {
    /// Returns the URL to redirect the browser to.
    async fn authorization_url(&self, attempt: &SignInAttempt) -> Result<String, String>;
    /// Exchanges an authorization code for verified claims. Also fetches the user info, unless the ID token already has
    /// all of `needed_claims`.
    async fn exchange_code(
        &self,
        attempt: &SignInAttempt,
        code: &str,
        needed_claims: [&str; 2],
    ) -> Result<Value, String>;
}

pub struct Sso {
    pub identity_provider: Box<dyn IdentityProvider>,
    /// The text on the sign-in button.
    pub button_label: String,
    pub name_claim: String,
    pub role_claim: String,
    /// For each role, the values of the role claim that grant it.
    pub roles: BTreeMap<Role, Vec<String>>,
}

/// A user authenticated by the identity provider.
pub struct Identity {
    /// The issuer and subject. Unlike a name, this is never reassigned to another person.
    pub subject: String,
    pub name: String,
    pub role: Option<Role>,
}

/// Looks up a claim by its full name, which may be a URL, or else as a dotted path.
#[must_use]
pub fn find_claim<'v>(claims: &'v Value, name: &str) -> Option<&'v Value> {
    claims.get(name).or_else(|| name.split('.').try_fold(claims, |parent, part| parent.get(part)))
}

impl Sso {
    /// Derives the user's identity from the claims, or returns the reason why that fails.
    pub fn identity_from_claims(&self, claims: &Value) -> Result<Identity, String> {
        let name = find_claim(claims, &self.name_claim).and_then(Value::as_str).map(str::to_lowercase);
        let name = name
            .filter(|name| is_valid_user_name(name))
            .ok_or_else(|| format!("the claim {} is missing or is not a valid user name", self.name_claim))?;
        // A missing `email_verified` is accepted: some providers omit it because they only issue addresses from their
        // own directory.
        let uses_email = self.name_claim == "email" || self.role_claim == "email";
        if uses_email && [Value::from(false), "false".into()].contains(&claims["email_verified"]) {
            return Err(format!("the provider has not verified {name}"));
        }
        let role_claim_values = match find_claim(claims, &self.role_claim) {
            Some(Value::Array(array)) => array.iter().filter_map(Value::as_str).collect(),
            Some(Value::Object(object)) => object.keys().map(String::as_str).collect(),
            single_value => Vec::from_iter(single_value.and_then(Value::as_str)),
        };
        let has_role = |role: &Role| {
            self.roles.get(role).is_some_and(|granting_values| {
                granting_values.iter().any(|value| role_claim_values.contains(&&**value))
            })
        };
        let role = [Role::Admin, Role::Operator, Role::Support, Role::Editor, Role::Viewer].into_iter().find(has_role);
        Ok(Identity { subject: format!("{} {}", claims["iss"], claims["sub"]), name, role })
    }
}

impl Admin {
    /// Begins a sign-in. Returns the attempt and an encrypted copy for the browser to hold.
    #[must_use]
    pub fn begin_sign_in(&self, redirect_uri: String) -> (SignInAttempt, String) {
        let [state, nonce, verifier] = [(); 3].map(|()| hex(&self.random_bytes()));
        let attempt = SignInAttempt {
            state,
            nonce,
            verifier,
            redirect_uri,
            expires_at: self.deps.clock.now().plus(SIGN_IN_TIMEOUT),
        };
        let sealed_attempt = self.deps.vault.seal_token(document_key("visit", ""), &attempt);
        (attempt, sealed_attempt)
    }

    /// Decrypts the browser's sign-in attempt. Returns it if it matches `state` and has not expired.
    #[must_use]
    pub fn resume_sign_in(&self, sealed_attempt: &str, state: &str) -> Option<SignInAttempt> {
        let attempt: SignInAttempt = self.deps.vault.open_token(document_key("visit", ""), sealed_attempt)?;
        (attempt.state == state && self.deps.clock.now() < attempt.expires_at).then_some(attempt)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    struct UnusedProvider;

    #[async_trait]
    impl IdentityProvider for UnusedProvider {
        async fn authorization_url(&self, _: &SignInAttempt) -> Result<String, String> {
            Err("unexpected call".into())
        }

        async fn exchange_code(&self, _: &SignInAttempt, _: &str, _: [&str; 2]) -> Result<Value, String> {
            Err("unexpected call".into())
        }
    }

    #[test]
    fn an_unverified_email_grants_no_role() {
        let sso = Sso {
            identity_provider: Box::new(UnusedProvider),
            button_label: String::new(),
            name_claim: "preferred_username".into(),
            role_claim: "email".into(),
            roles: [(Role::Admin, vec!["ada@shop.test".into()])].into(),
        };
        let role_for = |is_verified: bool| {
            let claims = json!({"preferred_username": "eve", "email": "ada@shop.test", "email_verified": is_verified});
            sso.identity_from_claims(&claims).map(|identity| identity.role)
        };
        assert_eq!(role_for(true), Ok(Some(Role::Admin)));
        assert_eq!(role_for(false), Err("the provider has not verified eve".into()));
    }
}
