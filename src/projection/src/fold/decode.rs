//! Decoding: from messages to events, once for all generations. An invalid message is not an error of the node; it goes to quarantine.

use crate::{
    program::ProgramError,
    quarantine::{Body, Fault, Record},
    stream::Delivery,
    types::{Envelope, TenantId, ViewKey},
};

/// The maximum size of an event, which is also the default limit of NATS servers.
const EVENT_BYTES_MAX: usize = 1 << 20;

/// The rules for tenants.
#[derive(Debug, Clone, Default)]
pub(crate) struct Tenancy {
    pub(crate) multi_tenant: bool,
    pub(crate) default_tenant: TenantId,
    pub(crate) subject_token: Option<usize>,
}

/// Why an event is not applied.
#[derive(Debug, Clone)]
pub(super) struct Rejection {
    pub(super) fault: Fault,
    pub(super) reason: String,
}

impl Rejection {
    pub(super) fn new(fault: Fault, reason: impl ToString) -> Self {
        let reason = reason.to_string();
        Self { fault, reason }
    }
}

impl From<ProgramError> for Rejection {
    fn from(error: ProgramError) -> Self {
        Self::new(error.fault(), error)
    }
}

/// A message with its event.
pub(super) struct Decoded {
    pub(super) delivery: Delivery,
    pub(super) event: Result<Envelope, Rejection>,
}

impl Decoded {
    /// The quarantine record of the event.
    pub(super) fn record(
        &self,
        rejection: Rejection,
        program: &str,
        key: Option<&ViewKey>,
    ) -> Record {
        let event = self.event.as_ref().ok();
        Record {
            fault: rejection.fault,
            reason: rejection.reason,
            subject: self.delivery.subject.to_string(),
            published: self.delivery.published,
            tenant: event.map(|event| event.tenant_id.to_string()),
            view: key.map(|key| key.id().clone()),
            program: program.to_owned(),
            body: Body::keep(&self.delivery.payload),
        }
    }
}

pub(super) fn decode(delivery: Delivery, tenancy: &Tenancy) -> Decoded {
    Decoded {
        event: envelope(&delivery.payload, &delivery.subject, tenancy),
        delivery,
    }
}

pub(super) fn envelope(
    payload: &[u8],
    subject: &str,
    tenancy: &Tenancy,
) -> Result<Envelope, Rejection> {
    let bytes = payload.len();
    if bytes > EVENT_BYTES_MAX {
        let reason = format!("the event has {bytes} bytes, more than {EVENT_BYTES_MAX}");
        return Err(Rejection::new(Fault::Size, reason));
    }
    let decoded = Envelope::decode(payload);
    let mut event = decoded.map_err(|error| Rejection::new(Fault::Decode, error))?;
    if event.tenant_id.as_str().is_empty() {
        event.tenant_id = tenancy.default_tenant.clone();
    }
    let tenant = &event.tenant_id;
    if !tenancy.multi_tenant && *tenant != tenancy.default_tenant {
        let reason = format!("it belongs to the tenant {tenant}, and multi_tenant is not set");
        return Err(Rejection::new(Fault::Tenant, reason));
    }
    if let Some(token) = tenancy.subject_token {
        let found = subject.split('.').nth(token).unwrap_or_default();
        if found != tenant.as_str() {
            let reason = format!("it belongs to the tenant {tenant}, and its subject to {found:?}");
            return Err(Rejection::new(Fault::Tenant, reason));
        }
    }
    Ok(event)
}
