//! Order: checks that a consumer delivers the stream in order and without gaps.

use super::Interruption;

/// Follows one delivery from its start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Order {
    /// How many messages the consumer has delivered, the last one with them.
    pub(super) consumer: u64,
    /// The last message of the stream that was noted, or the one before the start.
    pub(super) stream: u64,
}

impl Order {
    /// A delivery that starts at the sequence `from`.
    pub(super) fn starting_at(from: u64) -> Self {
        Self {
            consumer: 0,
            stream: from.saturating_sub(1),
        }
    }

    /// Records a message: number `consumer` of its consumer, at `stream`, delivered `times`.
    ///
    /// # Errors
    /// It is not the next message. The subscription must start again.
    pub(super) fn next(
        &mut self,
        consumer: u64,
        stream: u64,
        times: u64,
    ) -> Result<(), Interruption> {
        if times > 1 || stream <= self.stream {
            return Err(Interruption::Disorder);
        }
        // Sequences of the stream may have holes where a filter leaves messages out; those of the consumer never do.
        if consumer != self.consumer + 1 {
            return Err(Interruption::Gap);
        }
        *self = Self { consumer, stream };
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_of_filtered_messages_are_accepted() {
        let mut order = Order::starting_at(5);
        assert_eq!(order.next(1, 5, 1), Ok(()));
        assert_eq!(order.next(2, 9, 1), Ok(()));
    }

    #[test]
    fn lost_reordered_and_repeated_messages_are_refused() {
        let started = || {
            let mut order = Order::starting_at(5);
            order.next(1, 5, 1).unwrap();
            order
        };
        assert_eq!(started().next(3, 7, 1), Err(Interruption::Gap));
        assert_eq!(started().next(2, 5, 1), Err(Interruption::Disorder));
        assert_eq!(started().next(2, 6, 2), Err(Interruption::Disorder));
        assert_eq!(
            Order::starting_at(5).next(1, 4, 1),
            Err(Interruption::Disorder)
        );
    }
}
