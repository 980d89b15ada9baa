//! Reads EDN as Clojure prints it, one value at a time.
//!
//! The crates for EDN do not limit nesting, and refuse escapes and literals that are in the errors of real histories. Here a scalar is only its text.

const DEPTH_MAX: usize = 128;
/// The size limit of one event.
const EVENT_BYTES_MAX: usize = 16 << 20;

#[derive(Debug, PartialEq)]
pub(super) enum Edn<'a> {
    /// As it is written; a string has its quotes.
    Scalar(&'a str),
    /// A vector or a list.
    List(Vec<Self>),
    /// Keys and values in turn.
    Map(Vec<Self>),
    Set,
}

pub(super) const NIL: Edn<'_> = Edn::Scalar("nil");

pub(super) struct Reader<'a> {
    rest: &'a str,
    /// From 1.
    pub(super) line: usize,
    /// The bytes since the begin of the event.
    read: usize,
}

impl<'a> Reader<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        Self {
            rest: text.trim_start_matches('\u{feff}'),
            line: 1,
            read: 0,
        }
    }

    /// Takes `bracket` if it comes next.
    pub(super) fn takes(&mut self, bracket: u8) -> Result<bool, String> {
        let is_next = self.peek(0)? == Some(bracket);
        self.take(is_next.into());
        Ok(is_next)
    }

    pub(super) fn is_at_end(&mut self) -> Result<bool, String> {
        Ok(self.peek(0)?.is_none())
    }

    pub(super) fn event(&mut self) -> Result<Edn<'a>, String> {
        let event = self.value(0)?;
        self.check_size().map(|()| event)
    }

    fn check_size(&self) -> Result<(), String> {
        if self.read > EVENT_BYTES_MAX {
            return Err(format!(
                "an event has more than {} MiB",
                EVENT_BYTES_MAX >> 20
            ));
        }
        Ok(())
    }

    /// The next byte after blanks, comments and discarded values.
    fn peek(&mut self, depth: usize) -> Result<Option<u8>, String> {
        loop {
            if depth == 0 {
                self.read = 0;
            }
            match self.rest.as_bytes() {
                [b';', ..] => {
                    _ = self.take(self.rest.find(['\n', '\r']).unwrap_or(self.rest.len()));
                }
                [b'#', b'_', ..] => {
                    self.take(2);
                    self.value(depth + 1)?;
                }
                [byte, ..] if is_blank(*byte) => _ = self.take(1),
                bytes => return Ok(bytes.first().copied()),
            }
        }
    }

    fn value(&mut self, depth: usize) -> Result<Edn<'a>, String> {
        check_depth(depth)?;
        self.peek(depth)?;
        self.check_size()?;
        match self.rest.as_bytes() {
            [] => Err("the file ends before its last bracket; it may be cut off".to_owned()),
            [byte @ (b')' | b']' | b'}'), ..] => Err(format!("unexpected `{}`", char::from(*byte))),
            [b'(', ..] => self.items(1, b')', depth).map(Edn::List),
            [b'[', ..] => self.items(1, b']', depth).map(Edn::List),
            [b'{', ..] => self.items(1, b'}', depth).map(Edn::Map),
            [b'#', b'{', ..] => self.items(2, b'}', depth).map(|_| Edn::Set),
            [b'"', ..] => self.string(),
            // An object, as Clojure printed it before 1.7.
            [b'#', b'<', ..] => Ok(Edn::Scalar(
                self.take(self.rest.find('>').map_or(self.rest.len(), |it| it + 1)),
            )),
            [b'\\', _, ..] | [b'#', b'#' | b'\'', ..] => Ok(self.word(2)),
            // A tag, such as the class of a record.
            [b'#', ..] => {
                self.word(1);
                self.value(depth + 1)
            }
            _ => Ok(self.word(1)),
        }
    }

    fn items(&mut self, opening: usize, closing: u8, depth: usize) -> Result<Vec<Edn<'a>>, String> {
        check_depth(depth + 1)?;
        self.take(opening);
        let mut items = Vec::new();
        while self.peek(depth + 1)? != Some(closing) {
            items.push(self.value(depth + 1)?);
        }
        self.take(1);
        Ok(items)
    }

    fn string(&mut self) -> Result<Edn<'a>, String> {
        let mut bytes = self.rest.bytes().enumerate().skip(1);
        while let Some((at, byte)) = bytes.next() {
            match byte {
                b'"' => return Ok(Edn::Scalar(self.take(at + 1))),
                b'\\' => _ = bytes.next(),
                _ => {}
            }
        }
        Err("a string does not end".to_owned())
    }

    /// Its first `certain` bytes may be anything.
    fn word(&mut self, certain: usize) -> Edn<'a> {
        let more = self
            .rest
            .bytes()
            .skip(certain)
            .take_while(|it| !is_blank(*it) && !b"()[]{}\";".contains(it));
        Edn::Scalar(self.take(certain + more.count()))
    }

    fn take(&mut self, length: usize) -> &'a str {
        let (taken, rest) = self.rest.split_at(length);
        self.line += taken.bytes().filter(|it| *it == b'\n').count();
        self.read += length;
        self.rest = rest;
        taken
    }
}

fn check_depth(depth: usize) -> Result<(), String> {
    if depth > DEPTH_MAX {
        return Err(format!("values are nested more than {DEPTH_MAX} deep"));
    }
    Ok(())
}

fn is_blank(byte: u8) -> bool {
    byte == b',' || byte.is_ascii_whitespace()
}
