//! The forms of all secrets in one trie, so that the time of a search does not depend on their number.

use std::iter;

/// The index of a node. The root is 0, which as a link means that there is none.
pub(super) type State = usize;

pub(super) struct Trie {
    /// Most bytes of a text begin no form, so the children of the root have a table.
    roots: [u32; 256],
    /// Without the root.
    nodes: Vec<Node>,
}

struct Node {
    byte: u8,
    is_end: bool,
    child: u32,
    sibling: u32,
}

/// A beginning of a text with which a form begins too.
pub(super) struct Prefix {
    pub(super) length: usize,
    pub(super) state: State,
    /// Whether it is a whole form.
    pub(super) is_whole: bool,
    /// Whether a form goes on differently from the text.
    pub(super) diverges: bool,
}

impl Trie {
    pub(super) const fn new() -> Self {
        Self {
            roots: [0; 256],
            nodes: Vec::new(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// Adds `form`, and returns the state at its end.
    pub(super) fn insert(&mut self, form: &str) -> State {
        let state = form.bytes().fold(0, |state, byte| {
            self.next(state, byte)
                .unwrap_or_else(|| self.add(state, byte))
        });
        if state > 0 {
            self.nodes[state - 1].is_end = true;
        }
        state
    }

    pub(super) fn contains(&self, form: &str) -> bool {
        let longest = self.prefixes(form.as_bytes()).last();
        longest.is_some_and(|it| it.is_whole && it.length == form.len())
    }

    /// Whether a form begins with `byte`.
    pub(super) fn begins_with(&self, byte: u8) -> bool {
        self.roots[usize::from(byte)] != 0
    }

    /// Those of `text`, the shortest first.
    pub(super) fn prefixes(&self, text: &[u8]) -> impl Iterator<Item = Prefix> {
        let step = |state, length: usize| Some((self.next(state, *text.get(length)?)?, length + 1));
        let states = iter::successors(step(0, 0), move |(state, length)| step(*state, *length));
        states.map(|(state, length)| Prefix {
            length,
            state,
            is_whole: self.nodes[state - 1].is_end,
            diverges: self
                .children(state)
                .any(|it| Some(&self.nodes[it - 1].byte) != text.get(length)),
        })
    }

    fn next(&self, state: State, byte: u8) -> Option<State> {
        if state == 0 {
            return linked(self.roots[usize::from(byte)]);
        }
        self.children(state)
            .find(|it| self.nodes[it - 1].byte == byte)
    }

    fn children(&self, state: State) -> impl Iterator<Item = State> {
        let first = linked(self.nodes[state - 1].child);
        iter::successors(first, |it| linked(self.nodes[it - 1].sibling))
    }

    fn add(&mut self, parent: State, byte: u8) -> State {
        let state = self.nodes.len() + 1;
        let link = match parent {
            0 => &mut self.roots[usize::from(byte)],
            _ => &mut self.nodes[parent - 1].child,
        };
        let new = u32::try_from(state).expect("the secrets have less than 4 GiB");
        let sibling = std::mem::replace(link, new);
        self.nodes.push(Node {
            byte,
            is_end: false,
            child: 0,
            sibling,
        });
        state
    }
}

fn linked(link: u32) -> Option<State> {
    (link != 0).then_some(link as usize)
}
