//! A faucet for devchain networks.
//!
//! `POST <url>/<key>` pays one round to the key. An error is a status with a sentence.

use std::{net::Ipv4Addr, sync::Arc};

use axum::{
    Router,
    extract::{Path, State},
    http::{HeaderMap, HeaderValue, StatusCode, header::AUTHORIZATION},
    routing::post,
};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use devchain::{DevchainClient, FEE, Ledger, Notes, PublicKey, Wallet, transaction::Note};
use tokio::{net::TcpListener, sync::Mutex, task::JoinHandle};
use trellis_domain::Secret;
use trellis_scenario::{StepResult, chain::WalletResource};

/// The value of one payment.
const ROUND: u64 = 1000;
/// The account of the faucet. Features use small account numbers.
const ACCOUNT: u64 = 1 << 40;
const USER: &str = "tester";

/// The funds of the faucet in the genesis block.
pub(crate) fn funds() -> WalletResource {
    WalletResource {
        account_index: ACCOUNT,
        token_count: 1,
        token_amount: 1_000_000_000,
    }
}

/// A running faucet. It ends when it is dropped.
pub(crate) struct RunningFaucet {
    url: String,
    password: String,
    serving: JoinHandle<()>,
}

struct FaucetState {
    node: DevchainClient,
    wallet: Wallet,
    /// Its remaining notes, including pending change.
    notes: Mutex<Notes>,
    authorization: String,
}

impl RunningFaucet {
    /// Starts a faucet that submits its payments to the node at `node`.
    pub(crate) async fn start(node: &str) -> StepResult<Self> {
        let node = DevchainClient::new(node);
        let genesis = node.genesis().await?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let url = format!("http://{}", listener.local_addr()?);
        let password = format!("password-{}", url.len() + std::process::id() as usize);
        let wallet = Wallet::new(&genesis, ACCOUNT);
        let ledger: Ledger = genesis.notes().into_iter().collect();
        let faucet = FaucetState {
            node,
            notes: Mutex::new(ledger.notes_of(wallet.public_key())),
            wallet,
            authorization: format!("Basic {}", STANDARD.encode(format!("{USER}:{password}"))),
        };
        let router = Router::new()
            .route("/guarded/{key}", post(pay_authorized))
            .route("/open/{key}", post(pay))
            .with_state(Arc::new(faucet));
        let serving = tokio::spawn(async move {
            // It serves until it is aborted.
            let _ = axum::serve(listener, router).await;
        });
        Ok(Self {
            url,
            password,
            serving,
        })
    }

    /// Variables with the address and the credentials of the faucet.
    pub(crate) fn variables(&self) -> [(String, Secret); 4] {
        let url = &self.url;
        [
            ("THEIRS_FAUCET_URL", format!("{url}/guarded")),
            ("THEIRS_OPEN_FAUCET_URL", format!("{url}/open")),
            ("THEIRS_FAUCET_USER", USER.to_owned()),
            ("THEIRS_FAUCET_PASSWORD", self.password.clone()),
        ]
        .map(|(name, value)| (name.to_owned(), Secret::from(value)))
    }
}

impl Drop for RunningFaucet {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

type Refusal = (StatusCode, String);

async fn pay_authorized(
    headers: HeaderMap,
    faucet: State<Arc<FaucetState>>,
    key: Path<String>,
) -> Result<(), Refusal> {
    let given = headers.get(AUTHORIZATION).map(HeaderValue::as_bytes);
    if given != Some(faucet.authorization.as_bytes()) {
        let text = "this faucet requires a user and a password".to_owned();
        return Err((StatusCode::UNAUTHORIZED, text));
    }
    pay(faucet, key).await
}

async fn pay(
    State(faucet): State<Arc<FaucetState>>,
    Path(key): Path<String>,
) -> Result<(), Refusal> {
    let invalid = |_| (StatusCode::BAD_REQUEST, format!("{key:?} is not a key"));
    let pk: PublicKey = key.parse().map_err(invalid)?;
    // One payment at a time, so that no note is spent twice.
    let mut notes = faucet.notes.lock().await;
    let value = ROUND;
    let payment = faucet
        .wallet
        .transfer(&notes, vec![Note { value, pk }], FEE);
    let payment = payment.map_err(|error| (StatusCode::SERVICE_UNAVAILABLE, error.to_string()))?;
    let signed = Wallet::sign(vec![(payment, &faucet.wallet)]);
    let submitted = faucet.node.submit(&signed).await;
    submitted.map_err(|error| (StatusCode::BAD_GATEWAY, error.to_string()))?;
    let own = faucet.wallet.public_key();
    let outputs = signed.outputs().into_iter();
    let change = outputs.filter(|(_, _, note)| note.pk == own);
    *notes = change.map(|(_, id, note)| (id, note.value)).collect();
    Ok(())
}
