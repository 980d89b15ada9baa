//! A subscription: one consumer, from one sequence on, until its first failure.

use std::{collections::VecDeque, sync::atomic::Ordering, time::Duration};

use async_nats::{
    Subject,
    jetstream::{
        Message,
        consumer::{
            AckPolicy, Consumer, DeliverPolicy,
            pull::{self, MessagesErrorKind},
        },
        stream::Stream,
    },
};
use futures::{FutureExt, StreamExt};
use tokio::task::unconstrained;

use super::{Delivery, Interruption, StreamClient, StreamError, order::Order, published_at};

/// A subscription ends if the server sends nothing, not even heartbeats, for about twice this time.
const HEARTBEAT: Duration = Duration::from_secs(5);
/// Longer than any commit, because redelivered messages are out of order.
const ACK_WAIT: Duration = Duration::from_mins(5);
/// How long the server keeps a consumer that acknowledges nothing and is not read.
const ABANDONED_AFTER: Duration = Duration::from_secs(30);
/// How long the server keeps the consumer of a stopped node. Nothing depends on it, since the next consumer starts at the checkpoint.
const AWAY_MAX: Duration = Duration::from_hours(24);
/// How many messages one pull requests. The client pulls again after half of them.
const PULL_EVENTS: u64 = 10_000;
const PULL_EVENTS_MIN: u64 = 16;
/// The approximate size of one pull. It is not sent as a limit, because the server would refuse a larger message.
const PULL_BYTES: u64 = 16 << 20;

/// One consumer and its messages, used until the first failure.
pub(crate) struct Subscription {
    stream: StreamClient,
    consumer: Consumer<pull::Config>,
    messages: pull::Stream,
    order: Order,
    disconnections: u64,
    /// How many messages followed the last one.
    pub(crate) pending: u64,
    /// Sequences that can be acknowledged, with their reply subjects.
    unacknowledged: VecDeque<(u64, Subject)>,
    acknowledges: bool,
}

/// Received messages.
#[derive(Debug, Default)]
pub(crate) struct Received {
    pub(crate) events: Vec<Delivery>,
    /// Why the subscription has ended.
    pub(crate) ended: Option<StreamError>,
}

impl StreamClient {
    /// Reads the stream that was created at `created` from the sequence `from` on, by the durable consumer `durable` or by one that acknowledges nothing.
    ///
    /// A durable consumer is recreated, because it would resume at its acknowledgements instead of the checkpoint.
    pub(crate) async fn subscribe(
        &self,
        from: u64,
        created: i128,
        durable: Option<&str>,
    ) -> Result<Subscription, StreamError> {
        let disconnections = self.notes.disconnections.load(Ordering::Relaxed);
        let stream = self.stream().await?;
        if let Some(durable) = durable {
            let _ = stream.delete_consumer(durable).await;
        }
        let consumer = stream.create_consumer(self.consumer(from, durable)).await;
        let consumer = consumer.map_err(|error| StreamError::server("create a consumer", error))?;
        let messages = consumer
            .stream()
            .max_messages_per_batch(pull_events(&stream))
            .heartbeat(HEARTBEAT)
            .expires(HEARTBEAT * 4)
            .messages()
            .await
            .map_err(|error| StreamError::server("deliver messages", error))?;
        // The stream may have been recreated since it was checked.
        let now = self.stream().await?.cached_info().created;
        if now.unix_timestamp_nanos() != created {
            return Err(StreamError::Interrupted(Interruption::Ended));
        }
        Ok(Subscription {
            pending: consumer.cached_info().num_pending,
            stream: self.clone(),
            consumer,
            messages,
            order: Order::starting_at(from),
            disconnections,
            unacknowledged: VecDeque::new(),
            acknowledges: durable.is_some(),
        })
    }

    /// Whether more than one pull of messages follows the sequence `from`.
    pub(crate) async fn is_far_behind(&self, from: u64) -> Result<bool, StreamError> {
        let last = self.stream().await?.cached_info().state.last_sequence;
        Ok(last.saturating_sub(from) > PULL_EVENTS)
    }

    fn consumer(&self, from: u64, durable: Option<&str>) -> pull::Config {
        let mut config = pull::Config {
            deliver_policy: DeliverPolicy::ByStartSequence {
                start_sequence: from,
            },
            ack_policy: AckPolicy::None,
            inactive_threshold: ABANDONED_AFTER,
            memory_storage: true,
            num_replicas: 1,
            ..pull::Config::default()
        };
        match &self.subjects[..] {
            [] => {}
            [subject] => config.filter_subject.clone_from(subject),
            subjects => config.filter_subjects = subjects.to_vec(),
        }
        if let Some(durable) = durable {
            config.durable_name = Some(durable.to_owned());
            config.ack_policy = AckPolicy::All;
            config.ack_wait = ACK_WAIT;
            config.inactive_threshold = AWAY_MAX;
            // Delivery is limited by what is pulled, and must not wait for commits.
            config.max_ack_pending = -1;
        }
        config
    }
}

/// The numbers in a reply subject: deliveries, stream sequence, consumer sequence, time in nanoseconds, and pending messages.
///
/// They follow `$JS.ACK.STREAM.CONSUMER`, or `$JS.ACK.DOMAIN.ACCOUNT.STREAM.CONSUMER` (NATS ADR-15). `Message::info` is slower.
fn numbers(reply: &str) -> Option<[u64; 5]> {
    // One pass over all tokens. A name, an empty token and a number that is too large have no value.
    let (mut values, mut last, mut value, mut is_empty) = ([None; 16], 0, Some(0_u64), true);
    for byte in reply.strip_prefix("$JS.ACK.")?.bytes() {
        if byte == b'.' {
            *values.get_mut(last)? = value.filter(|_| !is_empty);
            (last, value, is_empty) = (last + 1, Some(0), true);
        } else {
            let digit = char::from(byte).to_digit(10);
            value = value.and_then(|value| value.checked_mul(10)?.checked_add(digit?.into()));
            is_empty = false;
        }
    }
    *values.get_mut(last)? = value.filter(|_| !is_empty);
    let names = if last == 6 { 2 } else { 4 };
    let [deliveries, stream, consumer, time, pending] = *values.get(names..=last)?.first_chunk()?;
    Some([deliveries?, stream?, consumer?, time?, pending?])
}

/// How many messages of average size are about [`PULL_BYTES`].
fn pull_events(stream: &Stream) -> usize {
    let state = &stream.cached_info().state;
    let each = state.bytes.checked_div(state.messages).unwrap_or(0).max(1);
    let events = (PULL_BYTES / each).clamp(PULL_EVENTS_MIN, PULL_EVENTS);
    usize::try_from(events).expect("it is a small number")
}

impl Subscription {
    /// The sequence after the last received message.
    pub(crate) fn next_sequence(&self) -> u64 {
        self.order.stream + 1
    }

    /// Waits for a message, and returns it with others that have arrived, up to `events_max`.
    ///
    /// # Cancel safety
    /// No message is lost: it only waits before the first one.
    pub(crate) async fn receive(&mut self, events_max: usize) -> Received {
        let mut received = Received::default();
        let first = self.messages.next().await;
        let mut next = Some(first);
        let mut hole = None;
        while let Some(message) = next.take() {
            let (before, has_more) = (self.order.stream, self.pending > 0);
            match self.admit(message) {
                Ok(delivery) => {
                    // If only some subjects are read and had no more messages, those between are of other subjects.
                    let may_miss_some = has_more || self.stream.subjects.is_empty();
                    if delivery.sequence > before + 1 && may_miss_some {
                        hole.get_or_insert((received.events.len(), before));
                    }
                    received.events.push(delivery);
                }
                Err(error) => {
                    received.ended = Some(error);
                    break;
                }
            }
            if received.events.len() < events_max {
                // `unconstrained`, because the runtime would otherwise sometimes report that there is no message.
                next = unconstrained(self.messages.next()).now_or_never();
            }
        }
        if let Some((at, before)) = hole
            && let Err(error) = self.check_hole(before).await
        {
            received.events.truncate(at);
            received.ended = Some(error);
        }
        received
    }

    /// Checks the first hole in the sequences. Other subjects and deleted messages leave holes, too; but if the stream now begins behind the hole, it may have removed messages before they were received.
    async fn check_hole(&self, before: u64) -> Result<(), StreamError> {
        let stream = self.stream.stream().await?;
        if stream.cached_info().state.first_sequence > before + 1 {
            return Err(StreamError::Interrupted(Interruption::Gap));
        }
        Ok(())
    }

    fn admit(
        &mut self,
        message: Option<Result<Message, pull::MessagesError>>,
    ) -> Result<Delivery, StreamError> {
        // Messages sent to the old connection are lost, which would be noticed only with the next message.
        if self.disconnections != self.stream.notes.disconnections.load(Ordering::Relaxed) {
            return Err(StreamError::Interrupted(Interruption::Reconnected));
        }
        let ended = || StreamError::Interrupted(Interruption::Ended);
        let message = message.ok_or_else(ended)?;
        let message = message.map_err(|error| match error.kind() {
            MessagesErrorKind::MissingHeartbeat => {
                StreamError::Interrupted(Interruption::MissedHeartbeat)
            }
            _ => ended(),
        })?;
        let async_nats::Message {
            subject,
            payload,
            reply,
            ..
        } = message.message;
        let numbers = reply.as_deref().and_then(numbers);
        let [times, sequence, consumer, published, pending] = numbers.ok_or_else(ended)?;
        self.order
            .next(consumer, sequence, times)
            .map_err(StreamError::Interrupted)?;
        self.pending = pending;
        if let Some(reply) = reply.filter(|_| self.acknowledges) {
            self.note(sequence, reply);
        }
        Ok(Delivery {
            sequence,
            published: published.into(),
            subject,
            payload,
            pending,
        })
    }

    /// Records a message that can be acknowledged. One of a few hundred is enough, since an acknowledgement includes all earlier messages.
    fn note(&mut self, sequence: u64, reply: Subject) {
        const EVERY: u64 = 256;
        let last = self.unacknowledged.len().checked_sub(2);
        let before = last.map_or(0, |at| self.unacknowledged[at].0);
        if self.unacknowledged.len() > 1 && sequence - before < EVERY {
            self.unacknowledged.pop_back();
        }
        self.unacknowledged.push_back((sequence, reply));
    }

    /// The last message of the stream, if all messages of this consumer up to it were received. With it, checkpoints advance while only other subjects have messages; otherwise the stream might remove messages behind them.
    pub(crate) async fn end_of_stream(&self) -> Result<Option<(u64, i128)>, StreamError> {
        let stream = self.stream.stream().await?;
        let last = stream.cached_info().state.last_sequence;
        if last <= self.order.stream {
            return Ok(None);
        }
        // Read after `last`, so that the pending count covers it.
        let info = self.consumer.get_info().await;
        let info = info.map_err(|error| StreamError::server("describe a consumer", error))?;
        let is_received = info.delivered.consumer_sequence == self.order.consumer;
        if info.num_pending > 0 || !is_received {
            return Ok(None);
        }
        let published = published_at(&stream, last).await?;
        Ok(published.map(|published| (last, published)))
    }

    /// Acknowledges all messages up to `through`, which must be committed.
    pub(crate) async fn acknowledge(&mut self, through: u64) {
        let mut reply = None;
        while let Some((_, due)) = self.unacknowledged.pop_front_if(|it| it.0 <= through) {
            reply = Some(due);
        }
        if let Some(reply) = reply
            && let Err(error) = self.stream.client.publish(reply, "+ACK".into()).await
        {
            // Nothing depends on it: the next consumer is placed by the checkpoint.
            tracing::debug!(%error, "cannot acknowledge");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_of_reply_subjects_are_read() {
        for reply in [
            "$JS.ACK.7.8.1.20.3.4.5",
            "$JS.ACK._.hash.7.8.1.20.3.4.5.token",
        ] {
            assert_eq!(numbers(reply), Some([1, 20, 3, 4, 5]));
        }
        assert_eq!(numbers("_INBOX.1"), None);
        assert_eq!(numbers("$JS.ACK.7.8.1.20.3.4"), None);
    }

    #[test]
    fn a_reply_subject_with_an_invalid_number_is_rejected() {
        for invalid in ["2x", "-1", "+1", "", " 2", "18446744073709551616"] {
            for position in 0..5 {
                let mut tokens = ["1"; 5];
                tokens[position] = invalid;
                let reply = format!("$JS.ACK.orders.fold.{}", tokens.join("."));
                assert_eq!(numbers(&reply), None, "{reply}");
            }
        }
        let largest = format!("$JS.ACK.orders.fold.1.{}.3.4.0", u64::MAX);
        assert_eq!(numbers(&largest), Some([1, u64::MAX, 3, 4, 0]));
    }
}
