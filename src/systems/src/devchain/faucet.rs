//! The client for faucets of devchain networks: `POST <url>/<key>` pays one round to the key.

use std::time::Duration;

use readable::NodeUrl;
use trellis_chain::Owner;
use trellis_domain::Credential;
use trellis_macros::async_trait;
use trellis_sessions::{StepError, StepResult, chain::Faucet};

const ANSWER_WITHIN: Duration = Duration::from_secs(20);

pub(crate) struct FaucetClient;

#[async_trait]
impl Faucet for FaucetClient {
    async fn request(
        &self,
        url: &NodeUrl,
        credential: Option<&Credential>,
        owner: &Owner,
    ) -> StepResult {
        let url = url.at(owner.to_string()).expose();
        let mut request = node_http::client().post(url).timeout(ANSWER_WITHIN);
        request = match credential {
            None => request,
            Some(Credential::Basic { user, password }) => {
                request.basic_auth(user, Some(password.expose()))
            }
            Some(Credential::Bearer(token)) => node_http::with_bearer(request, token.expose()),
        };
        let answer = request.send().await?;
        let status = answer.status();
        if status.is_success() {
            return Ok(());
        }
        let message = answer.text().await?;
        Err(StepError::environment(format!(
            "{message} (status {status})"
        )))
    }
}
