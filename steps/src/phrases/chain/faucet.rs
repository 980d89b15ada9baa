//! Faucets: These steps request funds for wallets from a faucet, over HTTP.

use std::time::Duration;

use trellis_clock::timeout;
use trellis_domain::{Credential, Endpoint, Secret};
use trellis_harness::{
    phrase::{Declaration, Effect::UsesWallet, FAUCET, Topic},
    world::{Extension, TrellisWorld},
};
use trellis_macros::phrase;
use trellis_sessions::{
    StepError, StepResult,
    chain::{ChainApp, ChainFeature},
};

use super::wallets::Wallets;

/// How long a request may take.
const ANSWER_WITHIN: Duration = Duration::from_secs(30);

const PHRASE: Declaration = Topic::Chains.phrase().needs_subject(FAUCET);

/// The faucet of the scenario.
#[derive(Debug, Clone)]
pub(super) struct FaucetEndpoint {
    endpoint: Endpoint,
    credential: Option<Credential>,
}

impl Extension for FaucetEndpoint {}

/// Sets the URL and the credentials of the faucet.
/// Write `env(NAME)` to read an environment variable, which is required for the password.
///
/// ```gherkin
/// When I have a faucet with URL "env(FAUCET_URL)" username "qa" and password "env(FAUCET_PASSWORD)"
/// ```
#[phrase]
#[given(expr = "I have a faucet with URL {string} username {string} and password {string}")]
fn faucet_with_user(
    world: &mut TrellisWorld,
    url: String,
    user: String,
    password: String,
) -> StepResult {
    let settings = &world.suite.settings;
    let password: Secret = settings.cell(&password)?.into_secret("password")?;
    let credential = Credential::Basic {
        user: settings.cell(&user)?.text().to_owned(),
        password,
    };
    add_faucet(world, &url, Some(credential))
}

/// Sets the URL of a faucet that needs no credentials.
/// Write `env(NAME)` to read the URL from an environment variable.
///
/// ```gherkin
/// When I have a faucet with URL "env(FAUCET_URL)"
/// ```
#[phrase]
#[given(expr = "I have a faucet with URL {string}")]
fn faucet(world: &mut TrellisWorld, url: String) -> StepResult {
    add_faucet(world, &url, None)
}

/// A URL that may be printed; one with a password is refused.
fn add_faucet(world: &mut TrellisWorld, url: &str, credential: Option<Credential>) -> StepResult {
    let name = "faucet".parse().expect("faucet is an endpoint name");
    let endpoint = Endpoint::new(name, world.suite.settings.cell(url)?.text())?;
    world.add_extension(FaucetEndpoint {
        endpoint,
        credential,
    });
    Ok(())
}

/// Requests funds for the wallet this many times, one request after the other.
/// Each request has a timeout of 30 seconds.
/// If the faucet refuses, the step fails with the faucet's message.
///
/// ```gherkin
/// When I have a faucet with URL "env(FAUCET_URL)"
/// And I request 2 rounds of faucet funds for wallet "ALICE"
/// ```
#[phrase(needs_chain(&[ChainFeature::Wallets]), effect = UsesWallet(name))]
#[when(expr = "I request {int} rounds of faucet funds for wallet {string}")]
async fn fund(world: &mut TrellisWorld, rounds: usize, name: String) -> StepResult {
    request(world, rounds, Wallets::Named(name)).await
}

/// Requests funds this many times for each wallet, including the funding wallets of the nodes.
///
/// ```gherkin
/// When I have a faucet with URL "env(FAUCET_URL)"
/// And I request 2 rounds of faucet funds for all wallets
/// ```
#[phrase(needs_chain(&[ChainFeature::Wallets]))]
#[when(expr = "I request {int} rounds of faucet funds for all wallets")]
async fn fund_all(world: &mut TrellisWorld, rounds: usize) -> StepResult {
    request(world, rounds, Wallets::All).await
}

/// Requests funds this many times for each wallet that the scenario has named.
///
/// ```gherkin
/// When I have a faucet with URL "env(FAUCET_URL)"
/// And I request 2 rounds of faucet funds for all user wallets
/// ```
#[phrase(needs_chain(&[ChainFeature::Wallets]))]
#[when(expr = "I request {int} rounds of faucet funds for all user wallets")]
async fn fund_users(world: &mut TrellisWorld, rounds: usize) -> StepResult {
    request(world, rounds, Wallets::User).await
}

/// Requests funds this many times for the funding wallet of each node.
///
/// ```gherkin
/// When I have a faucet with URL "env(FAUCET_URL)"
/// And I request 2 rounds of faucet funds for all funding wallets
/// ```
#[phrase(needs_chain(&[ChainFeature::Wallets]))]
#[when(expr = "I request {int} rounds of faucet funds for all funding wallets")]
async fn fund_nodes(world: &mut TrellisWorld, rounds: usize) -> StepResult {
    request(world, rounds, Wallets::Funding).await
}

async fn request(world: &TrellisWorld, rounds: usize, wallets: Wallets) -> StepResult {
    let wallets = wallets.open(world).await?;
    let Some(endpoint) = world.extension::<FaucetEndpoint>() else {
        return Err(StepError::mistake(
            "there is no faucet; add the step `I have a faucet with URL ..` first",
        ));
    };
    let faucet = world.app()?.chain().and_then(ChainApp::faucet);
    let Some(faucet) = faucet else {
        return Err(StepError::mistake("the application has no faucets"));
    };
    let url = endpoint.endpoint.url();
    for round in 1..=rounds {
        for wallet in &wallets {
            let name = &wallet.wallet.name;
            let request = faucet.request(url, endpoint.credential.as_ref(), &wallet.owner);
            let request = timeout(ANSWER_WITHIN, request);
            let context = format!("round {round} of {rounds}, the faucet at {url} for {name}");
            let late = |_| StepError::environment(format!("no answer within {ANSWER_WITHIN:?}"));
            let funded = world.interruptible(request).await?.map_err(late).flatten();
            funded.map_err(|error| error.within(context))?;
        }
    }
    Ok(())
}
