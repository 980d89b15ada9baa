//! A YAML or JSON document as a tree that knows where each value is written.

use std::{collections::HashMap, iter::Peekable, ops::Range, rc::Rc, vec};

use serde_saphyr::granit_parser::{
    Event, Options, Parser, ScalarKind, ScalarStyle, Span, StructureStyle,
};

/// The most values that the aliases of a document may stand for.
const ALIASED_MAX: usize = 250_000;
/// The deepest nesting, including that of aliases.
const DEPTH_MAX: usize = 128;

/// A value of a document.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) kind: Kind,
    /// Its bytes, without its tag and anchor, and without the comments around it.
    pub(super) range: Range<usize>,
    /// The bytes of its tag.
    pub(super) tag: Option<Range<usize>>,
    /// The number of its anchor, or 0.
    pub(super) anchor: usize,
    /// Whether it is inside brackets or braces.
    pub(super) in_flow: bool,
    /// What must come before another value in its place.
    pub(super) lead: &'static str,
    size: usize,
    depth: usize,
}

#[derive(Debug)]
pub(super) enum Kind {
    Scalar(String, ScalarKind),
    List(Vec<Rc<Node>>),
    Map(Vec<(Rc<Node>, Rc<Node>)>),
    Alias(Rc<Node>),
}

impl Node {
    /// Parses a text with one document; an empty text is null.
    pub(super) fn parse(text: &str) -> Result<Rc<Self>, String> {
        let mut options = Options::default();
        options.emit_anchor_events = true;
        let mut events = Vec::new();
        for event in Parser::new_from_str_with_options(text, options) {
            let (event, span) = event.map_err(|error| error.to_string())?;
            let is_end = matches!(event, Event::SequenceEnd { .. } | Event::MappingEnd { .. });
            if event.is_node() || is_end || matches!(event, Event::Anchor { .. }) {
                events.push((event, span));
            }
        }
        if events.is_empty() {
            let null = Event::new_scalar("".into(), ScalarStyle::implicit_plain(), 0, None);
            events.push((null, Span::default()));
        }
        let mut reader = Reader {
            text,
            events: events.into_iter().peekable(),
            at: 0,
            anchors: HashMap::new(),
            aliased: 0,
        };
        let root = reader.node(false, Parent::Other)?;
        match reader.events.next() {
            Some(_) => Err("it has more than one document".to_owned()),
            None => Ok(root),
        }
    }

    /// The value that it stands for, if it is an alias.
    pub(super) fn resolved(&self) -> &Self {
        match &self.kind {
            Kind::Alias(target) => target,
            _ => self,
        }
    }

    /// Its text, if it is a scalar.
    pub(super) fn scalar(&self) -> Option<&str> {
        match &self.resolved().kind {
            Kind::Scalar(text, _) => Some(text),
            _ => None,
        }
    }

    /// Itself and all nodes that are written inside it, in the order of the text.
    pub(super) fn descendants(&self) -> Vec<&Self> {
        let below = self.kind.children().into_iter().flat_map(Self::descendants);
        [self].into_iter().chain(below).collect()
    }
}

impl Kind {
    fn children(&self) -> Vec<&Node> {
        match self {
            Self::List(items) => items.iter().map(|item| &**item).collect(),
            Self::Map(entries) => entries.iter().flat_map(|(k, v)| [&**k, &**v]).collect(),
            Self::Scalar(..) | Self::Alias(_) => Vec::new(),
        }
    }
}

/// What a node is a part of.
#[derive(Clone, Copy)]
enum Parent {
    /// The value of a key at this column.
    Key(usize),
    /// The value of a key without a colon, as in `{a, b}`.
    BareKey,
    Other,
}

/// Builds the tree. The parser's spans are exact for written scalars only, so the reader also follows the indicators between them.
struct Reader<'a> {
    text: &'a str,
    events: Peekable<vec::IntoIter<(Event<'a>, Span)>>,
    /// The end of what was read.
    at: usize,
    anchors: HashMap<usize, Rc<Node>>,
    aliased: usize,
}

impl Reader<'_> {
    fn node(&mut self, in_flow: bool, parent: Parent) -> Result<Rc<Node>, String> {
        let (event, span) = self.events.next().ok_or("it ends too early")?;
        let tag = span.tag_span().and_then(|tag| tag.byte_range());
        let is_anchor = |(event, _): &(Event<'_>, Span)| matches!(event, Event::Anchor { .. });
        let anchor = self.events.next_if(is_anchor);
        let anchor = anchor.and_then(|(_, span)| span.byte_range());
        for property in tag.iter().chain(&anchor) {
            self.at = self.at.max(property.end);
        }
        let written = span.byte_range().unwrap_or_default();
        let (anchor, mut lead) = (event.anchor_id().unwrap_or(0), "");
        let (kind, start) = match event {
            Event::Alias { anchor_id, .. } => {
                self.at = written.end;
                (self.alias(anchor_id)?, written.start)
            }
            Event::Scalar { style, .. } if style.is_omitted() => {
                lead = if matches!(parent, Parent::BareKey) {
                    ": "
                } else {
                    " "
                };
                (Kind::Scalar(String::new(), ScalarKind::Plain), self.at)
            }
            Event::Scalar { value, style, .. } if style.is_literal() || style.is_folded() => {
                let header = self.next_token();
                self.at = self.text[..written.end].trim_ascii_end().len().max(header);
                (Kind::Scalar(value.into_owned(), style.kind()), header)
            }
            Event::Scalar { value, style, .. } => {
                self.at = written.end;
                (
                    Kind::Scalar(value.into_owned(), style.kind()),
                    written.start,
                )
            }
            Event::SequenceStart { style, .. } => {
                let is_flow = style == StructureStyle::Flow;
                let start = self.start();
                // Only a list may begin in the column of its key.
                if !is_flow && matches!(parent, Parent::Key(key) if self.column(start) <= key) {
                    lead = "  ";
                }
                (self.list(is_flow)?, start)
            }
            Event::MappingStart { style, .. } => {
                let start = self.start();
                (self.map(style == StructureStyle::Flow)?, start)
            }
            other => return Err(format!("unexpected {other:?}")),
        };
        let below = match &kind {
            Kind::Alias(target) => vec![&**target],
            other => other.children(),
        };
        let node = Rc::new(Node {
            size: 1 + below.iter().map(|node| node.size).sum::<usize>(),
            depth: 1 + below.iter().map(|node| node.depth).max().unwrap_or(0),
            kind,
            range: start..self.at,
            tag,
            anchor,
            in_flow,
            lead,
        });
        if node.depth > DEPTH_MAX {
            return Err(format!("it has more than {DEPTH_MAX} levels"));
        }
        if anchor != 0 {
            self.anchors.insert(anchor, Rc::clone(&node));
        }
        Ok(node)
    }

    fn alias(&mut self, anchor: usize) -> Result<Kind, String> {
        let target = self.anchors.get(&anchor);
        let target = target.ok_or("an alias is a part of its own value")?;
        self.aliased += target.size;
        if self.aliased > ALIASED_MAX {
            return Err(format!(
                "its aliases stand for more than {ALIASED_MAX} values"
            ));
        }
        Ok(Kind::Alias(Rc::clone(target)))
    }

    fn list(&mut self, is_flow: bool) -> Result<Kind, String> {
        let mut items = Vec::new();
        if is_flow {
            self.take('[');
        }
        while !self.ends() {
            self.take(if is_flow { ',' } else { '-' });
            items.push(self.node(is_flow, Parent::Other)?);
        }
        if is_flow {
            self.take(',');
            self.take(']');
        }
        Ok(Kind::List(items))
    }

    fn map(&mut self, is_flow: bool) -> Result<Kind, String> {
        let column = self.column(self.next_token());
        // A pair in a list, as in `[a: 1]`, has no braces.
        let has_braces = is_flow && self.take('{');
        let mut entries = Vec::new();
        while !self.ends() {
            if has_braces {
                self.take(',');
            }
            self.take('?');
            let key = self.node(is_flow, Parent::Other)?;
            let parent = if self.take(':') {
                Parent::Key(column)
            } else {
                Parent::BareKey
            };
            entries.push((key, self.node(is_flow, parent)?));
        }
        if has_braces {
            self.take(',');
            self.take('}');
        }
        Ok(Kind::Map(entries))
    }

    /// Whether the current list or map ends here.
    fn ends(&mut self) -> bool {
        let is_end = |(event, _): &(Event<'_>, Span)| !event.is_node();
        self.events.next_if(is_end).is_some()
    }

    /// Moves to the first byte of a list or map.
    fn start(&mut self) -> usize {
        self.at = self.next_token();
        self.at
    }

    /// Moves past `indicator`, if it comes next.
    fn take(&mut self, indicator: char) -> bool {
        let next = self.next_token();
        let is_next = self.text[next..].starts_with(indicator);
        if is_next {
            self.at = next + 1;
        }
        is_next
    }

    /// The next position that is not in white space, a comment, or the lines before the document.
    fn next_token(&self) -> usize {
        let mut rest = &self.text[self.at..];
        loop {
            rest = rest.trim_start_matches([' ', '\t', '\r', '\n', '\u{feff}']);
            let marked = rest.strip_prefix("---").filter(|after| {
                self.at == 0 && after.starts_with(|next: char| next.is_ascii_whitespace())
            });
            rest = match marked {
                Some(after) => after,
                None if rest.starts_with(['#', '%']) => {
                    rest.trim_start_matches(|c| c != '\n' && c != '\r')
                }
                None => return self.text.len() - rest.len(),
            };
        }
    }

    fn column(&self, at: usize) -> usize {
        let line = self.text[..at].bytes().rev();
        line.take_while(|byte| !matches!(byte, b'\n' | b'\r'))
            .count()
    }
}
