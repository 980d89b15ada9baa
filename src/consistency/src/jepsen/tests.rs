//! Small histories in EDN, and random input.

use fastrand::Rng;

use crate::{Anomaly, FormatError, History, Isolation, import_edn};

fn from_edn(text: &str) -> Result<History, FormatError> {
    import_edn(text, None).map(|(history, _)| history)
}

const REGISTER: &str = r#"; a comment
{:process 0, :type :invoke, :f :cas, :value [nil 1], :time 9}
{:process :nemesis :type :info :f :start :value {"n1" #{"n2"}}}
#jepsen.history.Op{:process 0 :type :ok :f :cas :value [nil 1] :time 0}
{:process 1 :type :invoke :f :write :value 2} #_{:type :ok}
{:process 1 :type :info :f :write :value :timed-out
 :error ["é \u0041 \" }" \} ##Inf 1/2 #object[Foo 0x1f "x"] #"a+" #<Old one> #:a{:b 1}]}
{:process 2 :type :invoke :f :cas :value [1 3]}
{:process 2 :type :fail :f :cas :value [1 3]}
{:process 3 :type :invoke :f :write :value 4}
{:process 2 :type :invoke :f :read}
{:process 2 :type :ok :f :read :value RESULT}
"#;

const SKEW: &str = "
{:process 0 :type :invoke :value [[:r :x nil] [:append :y 1]]}
{:process 1 :type :invoke :f :txn :value [[:r :y nil] [:append :x 1]]}
{:process 0 :type :ok :value [[:r :x nil] [:append :y 1]]}
{:process 1 :type :ok :f :txn :value [[:r :y []] [:append :x 1]]}";

/// An invocation and its success.
fn done(function: &str, invoked: &str, result: &str) -> String {
    format!(
        "{{:type :invoke :f :{function} :value {invoked}}}\n{{:type :ok :f :{function} :value {result}}}\n"
    )
}

#[test]
fn each_outcome_and_layout_is_read() {
    for (result, is_legal) in [
        ("1N", true),
        ("2", true),
        ("4", true),
        ("3", false),
        ("nil", false),
        ("\"1\"", false),
    ] {
        let events = REGISTER.replace("RESULT", result);
        for text in [
            format!("[{events}]"),
            format!("\u{feff}({events})"),
            events.replace('\n', "\r\n"),
        ] {
            let violations = from_edn(&text).unwrap().violations();
            assert_eq!(violations.is_empty(), is_legal, "{result}");
            assert!(
                violations
                    .iter()
                    .all(|it| it.to_string().contains("lines 11 to 12  process 2: read"))
            );
        }
    }
}

#[test]
fn the_completion_of_a_write_has_its_value() {
    for (invoked, completed, violations) in [("nil", "3", 0), ("3", "nil", 0), ("3", "1", 1)] {
        let text = done("write", invoked, completed) + &done("read", "nil", "3");
        assert_eq!(
            from_edn(&text).unwrap().violations().len(),
            violations,
            "{text}"
        );
    }
}

#[test]
fn independent_keys_are_separate_registers() {
    let writes = done("write", "[1 5]", "[1 5]") + &done("cas", "[2 [nil 6]]", "[2 [nil 6]]");
    for (result, violations) in [("[1 5]", 0), ("[1 6]", 1)] {
        let history = from_edn(&(writes.clone() + &done("read", "[1 nil]", result))).unwrap();
        assert_eq!(history.violations().len(), violations);
    }
}

#[test]
fn transactions_get_the_verdict_of_their_level() {
    let appends = (0..=1024).map(|it| format!("[[:append :z {it}]]"));
    let long: String = appends.map(|it| done("txn", &it, &it)).collect();
    let history = from_edn(&(long + SKEW)).unwrap();
    assert_eq!(
        history
            .check_transactions(Isolation::SNAPSHOT_ISOLATED)
            .violations,
        []
    );
    assert_eq!(
        history
            .check_transactions(Isolation::SERIALIZABLE)
            .violations[0]
            .anomaly,
        Anomaly::WriteSkew
    );
}

#[test]
fn an_error_names_its_line() {
    let write = done("write", "1", "1");
    for (text, expected) in [
        (format!("[{write}"), "line 3: the file ends"),
        (format!("[{write}] {write}"), "line 3: text follows"),
        (
            format!("{write}{{:type :ok :f :read}}"),
            "line 3: process nil completes",
        ),
        (
            format!("{write}{SKEW}"),
            "line 4: a history has one register",
        ),
        (SKEW.replace(":y 1", ":x 1"), "line 3: \"1\" is appended"),
        (
            SKEW.replace(":append", ":w"),
            "line 2: cannot check this :w",
        ),
        (
            done("add", "1", "1"),
            "line 1: cannot check the operation :add",
        ),
        ("[".repeat(100_000), "line 1: values are nested"),
        ("#_".repeat(100_000), "line 1: values are nested"),
        ("#a ".repeat(100_000), "line 1: values are nested"),
    ] {
        let error = from_edn(&text).unwrap_err().to_string();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn damaged_files_are_refused_or_checked() {
    let mut random = Rng::with_seed(1);
    let mut accepted = 0;
    for round in 0..30_000 {
        let mut text: Vec<char> = [REGISTER, SKEW][round % 2].chars().collect();
        for _ in 0..random.u8(1..4) {
            let [from, to] = [(); 2].map(|()| random.usize(..text.len()));
            let mut piece: Vec<char> = text[from..]
                .iter()
                .take(random.usize(..3).pow(6))
                .copied()
                .collect();
            piece.extend(random.choice(['\\', '#', 'é', ' ', '"', '1']));
            text.splice(to..text.len().min(to + random.usize(..4).pow(4)), piece);
        }
        match from_edn(&String::from_iter(&text)) {
            Ok(history) => {
                drop((
                    history.violations(),
                    history.check_transactions(Isolation::STRICTLY_SERIALIZABLE),
                ));
                accepted += 1;
            }
            Err(error) => assert!(error.line <= 1 + text.iter().filter(|it| **it == '\n').count()),
        }
    }
    assert!(accepted > 300, "{accepted}");
}
