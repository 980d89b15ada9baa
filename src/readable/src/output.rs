//! Shows the long output of a command. Tools print their error last, so the end always stays.

use std::ops::Range;

use crate::{masked, shortened};

/// Begins each line of quoted output after its first.
const QUOTE: &str = "  > ";
/// Ends the mark that stands for the middle of a text.
const OMITTED: &str = " characters omitted ..";
/// How many lines [`elided_lines`] keeps of the beginning of quoted output, after its first line.
const FIRST_LINES: usize = 3;
/// How many lines it keeps of the end.
const LAST_LINES: usize = 8;

/// The beginning and the last lines of `text`, with about `chars_max` characters together.
///
/// Masking cannot recognise the second half of a secret. So known secrets are masked before the
/// cut, and the end begins with a whole line, or with a whole word if the last line is too long.
pub fn shortened_in_middle(text: &str, chars_max: usize) -> String {
    if text.chars().nth(chars_max).is_none() {
        return text.to_owned();
    }
    let text = masked(text);
    let length = text.chars().count();
    if length <= chars_max {
        return text.into_owned();
    }
    let last_chars = text.char_indices().nth_back(chars_max * 2 / 3);
    let window = text[last_chars.map_or(0, |(start, _)| start)..].trim_end();
    let boundary = window
        .split_once('\n')
        .or_else(|| window.split_once(char::is_whitespace));
    let Some((_, end)) = boundary else {
        return shortened(&text, chars_max);
    };
    let end_chars = end.chars().count();
    let mut beginning: String = text.chars().take(chars_max - end_chars).collect();
    match beginning.rfind('\n') {
        Some(line_end) => beginning.truncate(line_end + 1),
        None => beginning.push(' '),
    }
    let omitted = length - beginning.chars().count() - end_chars;
    format!("{beginning}.. {omitted}{OMITTED}\n{end}")
}

/// Sets the further lines of `output` apart from the message that quotes it.
pub fn quoted_output(output: &str) -> String {
    output.replace('\n', &format!("\n{QUOTE}"))
}

/// The ranges of `lines` to leave out so that a message has about `lines_max` lines.
///
/// [Quoted output](quoted_output) loses its middle first. Its last lines stay, even if the message
/// goes on with the log of a node.
pub fn elided_lines(lines: &[&str], lines_max: usize) -> Vec<Range<usize>> {
    if lines.len() <= lines_max {
        return Vec::new();
    }
    let quotes = runs(lines.iter().map(|line| line.contains(QUOTE)));
    let mut is_elided = vec![false; lines.len()];
    for quote in &quotes {
        if quote.len() <= FIRST_LINES + LAST_LINES + 1 {
            continue;
        }
        let mut middle = quote.start + FIRST_LINES..quote.end - LAST_LINES;
        // The gap takes in an earlier cut, so that the reader sees only one.
        if let Some(cut) = quote.clone().find(|index| lines[*index].ends_with(OMITTED)) {
            middle = middle.start.min(cut)..middle.end.max(cut + 1);
        }
        is_elided[middle].fill(true);
    }
    let kept: Vec<usize> = (0..lines.len()).filter(|it| !is_elided[*it]).collect();
    let half = lines_max / 2;
    let through_first_quote = quotes
        .first()
        .map_or(0, |quote| kept.partition_point(|index| *index < quote.end));
    let first = half.max(through_first_quote.min(lines_max));
    if kept.len() > first + half {
        is_elided[kept[first]..kept[kept.len() - half]].fill(true);
    }
    runs(is_elided)
}

/// The ranges in which `flags` are true.
fn runs(flags: impl IntoIterator<Item = bool>) -> Vec<Range<usize>> {
    let mut runs: Vec<Range<usize>> = Vec::new();
    for (index, is_set) in flags.into_iter().enumerate() {
        match runs.last_mut() {
            Some(last) if is_set && last.end == index => last.end += 1,
            _ if is_set => runs.push(index..index + 1),
            _ => {}
        }
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{conceal, joined};

    fn numbered(word: &str, count: usize) -> String {
        joined((0..count).map(|number| format!("{word} {number}")), "\n")
    }

    #[test]
    fn a_long_text_keeps_whole_lines_of_its_beginning_and_its_end() {
        assert_eq!(shortened_in_middle("a\nb", 3), "a\nb");
        assert_eq!(
            shortened_in_middle(&numbered("Zeile ü", 100), 45),
            "Zeile ü 0\nZeile ü 1\n.. 1048 characters omitted ..\nZeile ü 98\nZeile ü 99"
        );
    }

    #[test]
    fn a_long_last_line_keeps_its_last_words() {
        let shown = shortened_in_middle(&format!("{}disk is full", "step ".repeat(100)), 30);
        assert!(shown.starts_with("step step"), "{shown}");
        assert!(shown.ends_with("\nstep disk is full"), "{shown}");
        assert_eq!(shortened_in_middle(&"x".repeat(100), 3), "xxx ..");
    }

    #[test]
    fn no_cut_leaves_a_part_of_a_secret() {
        let known = "QQQQ WWWW\nJJJJ KKKK";
        conceal(known);
        // This one becomes a secret only after the cut.
        let late = "ZZZZZZZZZZZZ";
        for filler in ["filler ", "filler\n"] {
            let filler = filler.repeat(10);
            let text = format!("{filler}{known} {filler}={late} {known} end");
            for chars_max in 0..text.len() {
                let shown = shortened_in_middle(&text, chars_max);
                assert!(!shown.contains(['Q', 'W', 'J', 'K']), "{shown}");
                let end = shown.split_once(OMITTED).map_or("", |(_, end)| end);
                assert!(end.contains(late) || !end.contains('Z'), "{shown}");
            }
        }
    }

    #[test]
    fn quoted_output_has_one_gap_and_keeps_its_end_before_a_log() {
        let output = quoted_output(&shortened_in_middle(&numbered("frame", 500), 600));
        let message = format!("it returned 1: {output}\n{}", numbered("log", 12));
        let lines: Vec<&str> = message.lines().collect();
        let [gap] = &elided_lines(&lines, 24)[..] else {
            panic!("not one gap in {message}");
        };
        assert_eq!(lines[gap.start - 1], "  > frame 3");
        assert_eq!(lines[gap.end], "  > frame 492");
    }
}
