//! Sends the requests of `[faults.NAME]` and `[membership]`, and waits for their effect.

use std::time::Duration;

use trellis_bootstrap::{AdminRequest, DynError};
use trellis_clock::{Instant, sleep};
use trellis_domain::NodeHandle;
use trellis_requests::{Request, RequestError, TextForm, Variables};

use super::FileApp;
use crate::{
    file::{AppFile, replica::ReplicaField},
    node::{
        client::NodeClient,
        cluster::{Look, node_variable},
    },
};

/// The pause before a request is repeated.
const REPEAT_AFTER: Duration = Duration::from_millis(250);

/// The time for `confirm` before its fault. It may wait for the effect.
const FIRST_LOOK_WITHIN: Duration = Duration::from_secs(5);

/// A change of the membership of one node, and what its attempts have shown.
struct Change<'a> {
    request: AdminRequest<'a>,
    variables: Variables,
    /// The id of the member, if the voters can confirm the change.
    id: Option<String>,
    is_accepted: bool,
    was_voter: bool,
}

impl AppFile {
    pub(super) fn admin_request(&self, request: AdminRequest<'_>) -> Option<&Request> {
        let membership = self.membership.as_ref();
        match request {
            AdminRequest::Inject(name) => Some(&self.faults.get(name)?.inject),
            AdminRequest::Heal(name) => self.faults.get(name)?.heal.as_ref(),
            AdminRequest::Announce => membership?.announce.as_ref(),
            AdminRequest::Add => membership?.add.as_ref(),
            AdminRequest::Remove => Some(&membership?.remove),
        }
    }
}

impl FileApp {
    /// Keeps the id of a ready node, which cannot be asked once it is down.
    pub(super) async fn learn_member_id(&self, node: &NodeHandle) -> Result<(), DynError> {
        let client = self.client(node);
        if client.file.membership.is_some() {
            let id = match client.file.replica.get(&ReplicaField::Id) {
                Some(value) => self.value_of(node, ReplicaField::Id.key(), value).await?,
                None => None,
            };
            let id = id.unwrap_or_else(|| node.name().to_string());
            client.with_state(|it| it.traits.id = Some(id));
        }
        Ok(())
    }

    /// Injects or heals the fault `name`. Its request is sent once, since a repetition could be a second fault.
    pub(super) async fn change_fault(
        &self,
        request: AdminRequest<'_>,
        name: &str,
        node: &NodeHandle,
    ) -> Result<(), String> {
        let (client, variables) = (self.client(node), Variables::new());
        let declared = client
            .file
            .faults
            .get(name)
            .zip(client.file.admin_request(request));
        let (fault, sent) = declared.ok_or("the file has no such request for this kind of node")?;
        let is_injected = matches!(request, AdminRequest::Inject(_));
        // After a fault that does not last, its `confirm` may still hold from an earlier time.
        if is_injected
            && let Some(confirm) = &fault.confirm
            && (fault.heal.is_some() || holds_for_nothing(confirm).await)
        {
            let (before, _) = look(&client, confirm, FIRST_LOOK_WITHIN).await;
            if before == Look::Holds {
                return Err(format!(
                    "its `confirm` holds before the fault, so it would show nothing; check `{}`",
                    confirm.text()
                ));
            }
            client.with_state(|it| it.before_faults.insert(name.to_owned(), before));
        }
        let deadline = Instant::now() + fault.within;
        client
            .send_confirmed(sent, &variables, fault.within)
            .await?;
        let Some(confirm) = &fault.confirm else {
            return Ok(());
        };
        let before = client.with_state(|it| it.before_faults.get(name).copied());
        let within = match before {
            Some(Look::NoAnswer) if !is_injected => FIRST_LOOK_WITHIN,
            _ => fault.within,
        };
        loop {
            let (now, seen) = look(&client, confirm, within).await;
            let has_effect = if is_injected {
                now == Look::Holds
            } else {
                // An error shows the end of the fault only if the node gave it before the fault too.
                now == Look::Denies || Some(now) == before
            };
            if has_effect {
                return Ok(());
            }
            if Instant::now() >= deadline {
                let shown = client.rendered(confirm, &variables);
                return Err(format!(
                    "it had no effect within {:?}: `{shown}` on {node}{seen}",
                    fault.within
                ));
            }
            sleep(REPEAT_AFTER).await;
        }
    }

    /// Asks one of `others` after the other, since often only a leader accepts a change, and only while no other is in progress.
    pub(super) async fn change_member(
        &self,
        request: AdminRequest<'_>,
        member: &NodeHandle,
        others: &[NodeHandle],
    ) -> Result<(), String> {
        let own = self.client(member);
        let membership = own.file.membership.as_ref();
        let within = membership.ok_or("its kind has no [membership]")?.within;
        let mut change = Change {
            request,
            variables: Variables::new(),
            id: None,
            is_accepted: own.file.admin_request(request).is_none(),
            was_voter: false,
        };
        let mut clients: Vec<NodeClient> = others.iter().map(|it| self.client(it)).collect();
        clients.retain(|client| client.file.membership.is_some());
        if clients.is_empty() {
            return Err("no other member is running".to_owned());
        }
        if request == AdminRequest::Remove && member.state.is_running() {
            // Last, for a leader that must step down first.
            clients.push(own.clone());
        }
        let deadline = Instant::now() + within;
        loop {
            if request == AdminRequest::Add {
                // Some nodes know their id only once they are added. Without an answer, the last one stays.
                let _ = self.learn_member_id(member).await;
            }
            let id = own.cluster.traits(member.name()).id;
            change.id = id.filter(|_| request != AdminRequest::Announce);
            change
                .variables
                .insert("member".to_owned(), node_variable(member));
            let mut seen = Vec::new();
            for client in &clients {
                // One node that hangs must not use up the time of the others.
                match change.try_on(client, within / 3).await {
                    Ok(()) => return Ok(()),
                    Err(problem) => seen.push(problem),
                }
            }
            if Instant::now() >= deadline {
                return Err(format!(
                    "tried for {within:?}; last seen: {}",
                    seen.join("; ")
                ));
            }
            sleep(REPEAT_AFTER).await;
        }
    }
}

impl Change<'_> {
    async fn try_on(&mut self, client: &NodeClient, within: Duration) -> Result<(), String> {
        let request = client.file.admin_request(self.request);
        if let Some(request) = request.filter(|_| !self.is_accepted) {
            // An earlier request may have worked although its answer was lost.
            if self.is_shown_by(client).await == Ok(true) {
                return Ok(());
            }
            client
                .send_confirmed(request, &self.variables, within)
                .await?;
            self.is_accepted = true;
        }
        if self.is_shown_by(client).await? {
            return Ok(());
        }
        let (node, id) = (client.node(), self.id.as_deref().unwrap_or_default());
        Err(format!(
            "the `replica.voters` of {node} do not show the change for the id {id:?}; they must list the values of `replica.id`"
        ))
    }

    /// Whether the voters show the change. Where they are unknown, an accepted request is the evidence.
    async fn is_shown_by(&mut self, client: &NodeClient) -> Result<bool, String> {
        let has_voters = client.file.replica.contains_key(&ReplicaField::Voters);
        let Some(id) = self.id.as_ref().filter(|_| has_voters) else {
            return Ok(self.is_accepted);
        };
        let state = client.replica_state().await?;
        let Some(voters) = state.voters else {
            return Ok(self.is_accepted);
        };
        let is_voter = voters.contains(id);
        self.was_voter |= is_voter;
        Ok(match self.request {
            AdminRequest::Remove => {
                // An id of another form is never among the voters, so its absence would prove nothing.
                let has_such_ids = voters.contains(&state.id);
                !is_voter && (self.was_voter || self.is_accepted && has_such_ids)
            }
            _ => is_voter,
        })
    }
}

/// Sends `confirm` once. Also returns the outcome as the end of a message.
async fn look(client: &NodeClient, confirm: &Request, within: Duration) -> (Look, String) {
    let outcome = client.send(confirm, &Variables::new(), within).await;
    let look = match &outcome {
        Ok(answer) if confirm.confirms(answer) => Look::Holds,
        // Without a filter, the status is all that it has to say.
        Ok(answer) if answer.is_success || answer.status == 404 || confirm.filter.is_none() => {
            Look::Denies
        }
        Ok(answer) => Look::Error(answer.status),
        Err(RequestError::Filter { .. }) => Look::Unreadable,
        Err(_) => Look::NoAnswer,
    };
    let seen = match outcome {
        Ok(answer) => format!(" returned {answer}"),
        Err(error) => format!(": {}", readable::in_one_line(&error)),
    };
    (look, seen)
}

/// Whether `confirm` holds for an empty answer, as a misspelt filter does.
async fn holds_for_nothing(confirm: &Request) -> bool {
    let Some(filter) = &confirm.filter else {
        return false;
    };
    let result = filter.apply("{}", TextForm::String, FIRST_LOOK_WITHIN);
    result.await == Ok(true.into())
}
