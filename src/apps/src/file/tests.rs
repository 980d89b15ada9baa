//! The messages for invalid files, and the validity of the included ones.

use std::{fs, path::Path};

use super::*;

/// The error of a file, as it is shown.
fn error_of(text: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("app.toml");
    fs::write(&file, text).unwrap();
    match AppFile::load(&file) {
        Err(error) => error.render(false),
        Ok(_) => String::new(),
    }
}

#[test]
fn errors_have_a_location_and_a_suggestion() {
    let with = |line: &str| {
        format!(
            "program = \"p\"\nargs = [\"{{{{ node.http.listen }}}}\"]\nports = {{ http = 80 }}\n{line}\n"
        )
    };
    for (line, location, expected) in [
        ("redy = []", ":4:1", "did you mean ready?"),
        (r"alarms = { fail = ['FATAL\n'] }", ":4:", "single lines"),
        (r"alarms = { fail = ['FATAL\x0A'] }", ":4:", "single lines"),
        (r"alarms = { allow = ['\x1b\[1m'] }", ":4:", "colour codes"),
        (
            "env = { A = \"{{ node.htpp.listen }}\" }",
            ":4:17",
            "did you mean http?",
        ),
        (
            "env = { A = \"{{ node.http.lisen }}\" }",
            ":4:17",
            "did you mean listen?",
        ),
        (
            "env = { A = \"{{ clustre }}\" }",
            ":4:17",
            "did you mean cluster?",
        ),
        (
            "env = { A = \"{{ values.x }}\" }",
            ":4:17",
            "there are none",
        ),
        (
            "env = { A = \"{% for it in nodes %}{{ it.htp.url }}{% endfor %}\" }",
            ":4:",
            "it.htp",
        ),
        ("env = { A = \"{{ node.name\" }", ":4:", "app.toml"),
        ("ready = [\"GET admin:/x\"]", ":4:", "unknown port admin"),
        (
            "ready = [\"GET /x has /y is 1\"]",
            ":4:",
            "unknown operator \"is\"",
        ),
        ("ready = [\"http /x\"]", ":4:", "`tcp PORT`"),
        ("watch = { a = \"GET /a | lenth\" }", ":4:", "unknown lenth"),
        (
            "watch = { a = \"GET /a\" }\nroles = { leader = \"b/c = 1\" }",
            ":5:",
            "known: a",
        ),
        ("env = { A = 'env(ZONE)' }", ":4:", "secrets.zone"),
        ("values = { a = 'env(ZONE)' }", ":4:", "only in `secrets`"),
        (
            "watch.a = { request = 'GET /', headers.b = 'Bearer env(KEY)' }",
            ":4:",
            "secrets.key",
        ),
        (
            "reset = [{ request = 'DELETE /', headers.b = 'Bearer env(KEY)' }]",
            ":4:",
            "secrets.key",
        ),
        (
            "faults.a.inject = { request = 'POST /', headers.b = 'env(KEY)' }",
            ":4:",
            "secrets.key",
        ),
        (
            "env.A = '{% for a in range(9999) %}{% for b in range(9999) %}{% endfor %}{% endfor %}'",
            ":4:",
            "the template needs more than",
        ),
        ("secrets = { token = \"hunter2\" }", ":4:", "env(VARIABLE)"),
        (
            "needs = { db = \"db.toml\" }",
            ":4:",
            "cannot find the file",
        ),
        (
            "alarms = { fail = [\"(\"] }",
            ":4:",
            "not a regular expression",
        ),
    ] {
        let shown = error_of(&with(line));
        assert!(
            shown.contains(location) && shown.contains(expected),
            "{line}: {expected:?} at {location} is not in\n{shown}"
        );
        assert!(!shown.contains("hunter2"), "{shown}");
    }
}

#[test]
fn an_unused_port_of_a_program_is_an_error() {
    let text = "ports = { http = 80, peer = 81 }\nargs = [\"{{ node.http.listen }}\"]\n";
    let shown = error_of(&format!("program = \"p\"\n{text}"));
    assert!(shown.contains("no template uses the port peer"), "{shown}");
    assert_eq!(error_of(&format!("image = \"i\"\n{text}")), "");
}

#[test]
fn secrets_are_rejected_in_arguments() {
    let secret = "program = \"p\"\nsecrets = { token = \"env(TOKEN)\" }\n";
    let open = error_of(&format!("{secret}args = [\"{{{{ secrets.token }}}}\"]\n"));
    assert!(
        open.contains("every user of the machine can read"),
        "{open}"
    );
    let hidden = format!("{secret}env = {{ TOKEN = \"{{{{ secrets.token }}}}\" }}\n");
    assert_eq!(error_of(&hidden), "");
}

#[test]
fn the_included_files_are_valid() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fixtures/apps");
    let files = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let files = files.filter(|path| path.extension().is_some_and(|end| end == "toml"));
    let mut count = 0;
    for file in files {
        if let Err(error) = AppFile::load(&file) {
            panic!("{}", error.render(false));
        }
        count += 1;
    }
    assert!(count >= 4);
}

#[test]
fn the_first_watch_needs_no_name() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("app.toml");
    let text = "image = \"i\"\nports = { http = 80 }\nwatch = { z = \"GET /z\", a = \"GET /a\" }\n";
    fs::write(&file, text).unwrap();
    let app = AppFile::load(&file).unwrap();
    let request = |value: &str| app.request_for(&value.parse().unwrap());
    assert_eq!(request("/x").unwrap().text(), "GET /z");
    assert_eq!(request("a/x").unwrap().text(), "GET /a");
    assert_eq!(request("metric up").unwrap().text(), "GET /metrics");
    assert!(request("b/x").unwrap_err().contains("known: z, a"));
}

#[test]
fn the_leader_condition_can_use_only_the_node_name() {
    let file = "image = 'i'\nports = { http = 80 }\nwatch = { a = 'GET /a' }\nroles.leader = ";
    assert_eq!(error_of(&format!("{file}'/x = {{{{ node.name }}}}'")), "");
    let error = error_of(&format!("{file}'/x = {{{{ node.http.port }}}}'"));
    assert!(error.contains("only `node.name`"), "{error}");
}

#[test]
fn a_client_or_replica_table_that_cannot_give_evidence_is_refused() {
    let with = |more: &str| format!("image = 'i'\nports.http = 80\n{more}");
    let client = |write, read| format!("[client]\nwrite = '{write}'\nread = '{read}'\n");
    let (write, read) = ("PUT /{{ key }}/{{ value }}", "GET /{{ key }}");
    assert_eq!(error_of(&with(&client(write, read))), "");
    for (text, expected) in [
        (client("PUT /{{ key }}", read), "does not use `value`"),
        (client(write, "GET /a"), "does not use `key`"),
        (client(write, write), "unknown variable `value`"),
        (client(write, "run get {{ key }}"), "the same for all nodes"),
        (
            client(write, read) + "refused = ['']",
            "would match every answer",
        ),
        (
            "replica.term = 'status/term'".to_owned(),
            "the watch \"status\"",
        ),
        ("replica.trem = 'metric term'".to_owned(), "trem"),
        (
            "replica.leader = 'metric leader'".to_owned(),
            "needs `roles.leader`",
        ),
    ] {
        let shown = error_of(&with(&text));
        assert!(shown.contains(expected), "{expected:?} is not in\n{shown}");
    }
}

#[test]
fn mistakes_in_kinds_init_and_tls_are_refused() {
    let named = "init = [{ name = 'id', command = 'run a', secret = true }]\n";
    for (text, expected) in [
        ("kinds.a.redy = []", "did you mean ready?"),
        (
            "kinds.a.env.A = '{{ node.htp.port }}'",
            "did you mean http?",
        ),
        ("kinds.a.needs = {}", "the same for all kinds"),
        ("kinds.Big = {}", "cannot be the name of a kind"),
        ("kinds.a.after = 'b'", "unknown kind \"b\""),
        ("kinds = { a.after = 'b', b.after = ['a'] }", "after itself"),
        ("after = 'a'", "belongs in a table"),
        (
            "env.A = '{{ kinds.data }}'",
            "unknown variable `kinds.data`",
        ),
        (
            "roles.b = 'metric x = 1'\nkinds.a.roles.b = 'metric y = 1'",
            "different conditions",
        ),
        ("init = ['GET /a']", "belongs in `setup`"),
        ("init = ['run a | .b']", "has no name"),
        ("env.A = '{{ node.init.id }}'", "unknown variable"),
        (
            "init = [{ name = 'id', command = 'run a {{ nodes[1].init.id }}' }]",
            "undefined",
        ),
        (
            &format!("{named}args = ['{{{{ nodes[0].init.id }}}}']"),
            "a secret output is not allowed",
        ),
        (
            &format!("{named}args = ['{{{{ nodes | map(attribute=\"init.id\") | join }}}}']"),
            "a secret output is not allowed",
        ),
        (
            "roles.a = 'metric x = 1'\nkinds.a = {}",
            "of a role and of a kind",
        ),
        ("setup = ['GET / has /a = 2']", "only for `ready`"),
        ("init = ['run echo a > b']", "there is no shell"),
        ("args = [{ words = 'a \"b' }]", "unclosed quote"),
        ("stop.signal = 'KILL'", "expected one of TERM"),
        ("files.'/etc/a' = ''", "outside of the folders"),
        (
            "files.'{{ node.data }}/../a' = ''",
            "outside of the folders",
        ),
        ("tls.ca = 'app.toml'", "not a certificate in PEM"),
        (
            "tls = { ca = 'app.toml', key = 'app.toml' }",
            "come together",
        ),
    ] {
        let shown = error_of(&format!("image = 'i'\nports.http = 80\n{text}"));
        assert!(shown.contains(expected), "{expected:?} is not in\n{shown}");
    }
}

#[test]
fn a_template_where_none_is_rendered_is_refused() {
    for text in [
        "install = 'get {{ values.a }}'",
        "values.a = ['{{ node.data }}/b']",
        "env.'{{ node.name }}' = 'a'",
        "watch.a = 'GET /a | select(.b == \"{{ node.name }}\")'",
        "watch.a = { request = 'GET /', headers.'{{ node.name }}' = 'b' }",
        "needs.a = '{{ values.a }}'",
    ] {
        let shown = error_of(&format!("image = 'i'\nports.http = 80\n{text}"));
        assert!(shown.contains("cannot have a template"), "{text}: {shown}");
    }
}

#[test]
fn a_port_may_have_the_name_of_a_later_member_of_nodes() {
    let file = "image = 'i'\nports = { tls = 1, kind = 2, init = 3 }\n";
    let args = "args = ['{{ node.tls.port }}{{ node.kind.port }}{{ node.init.port }}']";
    let app = AppFile::parse(Path::new("app.toml"), &format!("{file}{args}"));
    assert!(app.unwrap().tls.is_none());
}
