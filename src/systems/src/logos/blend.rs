//! The providers of the Blend service that a genesis block declares.

use parking_lot::Mutex;
use serde_json::{Value, json};
use trellis_apps::AppFile;
use trellis_bootstrap::{Address, Document, DynError, NodePort, Placement, Transport};
use trellis_domain::NodeName;

use super::{
    eras,
    mantle::{Bytes32, Op},
    multiaddress, release,
};

/// The names of the locked note in a declaration, before and since release 0.3.0.
pub(super) const NOTE_FIELDS: [&str; 2] = ["locked_note_id", "service_note_id"];

pub(super) struct Provider {
    pub(super) node: NodeName,
    /// Its public Ed25519 key.
    id: Bytes32,
    /// A sample until the node is placed, for the check of the files.
    address: Mutex<Address>,
}

/// Otherwise the templates of `file` must declare the providers.
pub(super) fn is_declared_by_trellis(file: &AppFile) -> bool {
    release::has_deployment(file) && !file.uses_value("blend_providers")
}

/// The name of the locked note in a declaration of the genesis block of `deployment`, if that has one.
pub(super) fn note_field_in(deployment: &str) -> Option<String> {
    let file = Document::parse(deployment).ok()?;
    let ops = eras::locate(&file, "genesis_block.transactions.0.mantle_tx.ops");
    let indexes = file.keys(&ops).into_iter();
    let mut fields = indexes.flat_map(|index| file.keys(&format!("{ops}.{index}.payload")));
    fields.find(|field| field.contains("note"))
}

impl Provider {
    pub(super) fn new(node: NodeName, id: Bytes32) -> Self {
        let address = NodePort::at(([127, 0, 0, 1], 3400).into(), "")
            .address
            .into();
        Self { node, id, address }
    }

    pub(super) fn place(&self, placement: &Placement) -> Result<(), DynError> {
        let port = placement
            .ports
            .get(&"blend".parse()?)
            .ok_or("a Blend provider needs the port `blend`; add it to the application file")?;
        *self.address.lock() = port.address.clone();
        Ok(())
    }

    /// Its entry in the operation `genesis`. It locks the note with the index `output`.
    pub(super) fn for_driver(&self, output: usize) -> Value {
        let address = self.address.lock();
        json!({
            "locator": multiaddress::text(&address, Transport::Udp),
            "provider_id": hex::encode(self.id),
            "output": output,
        })
    }

    /// `zk_id` owns the note.
    pub(super) fn declaration(&self, zk_id: Bytes32, locked_note: Bytes32, note_field: &str) -> Op {
        let locator = self.address.lock().clone();
        Op::Declaration {
            locator,
            provider: self.id,
            zk_id,
            locked_note,
            note_field: note_field.to_owned(),
        }
    }
}
