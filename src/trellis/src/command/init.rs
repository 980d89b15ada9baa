//! `trellis init`: writes the first files for a program.

mod editor;
mod web;

use std::path::Path;

use clap::Args;
use trellis_systems::Starter;

use super::{Trellis, console::print_progress, exit::Failure, schema::FileKind};

const SETTINGS: &str = r#"# Defaults for the options of `trellis test --help`.
[run]
apps = "apps"
# on = "docker"
"#;

/// Writes the first files for a program.
///
/// `apps/NAME.toml` describes how a node runs, and `features/NAME.feature` is a first test.
/// The folder `.trellis` gets the JSON Schemas and the phrases with which editors complete and check the files, and `.vscode/settings.json` names the phrases.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// The program that runs a node: a name on `PATH`, or a path. `web` writes an example of a web service with a database. Known systems: cometbft, cosmos, devchain, etcd, etcd-tls, ethereum, litecoin, logos, mosquitto, nats, nats-upgrade, postgres, redis, redis-sentinel, sqlite, substrate
    #[arg(required_unless_present = "editor")]
    program: Option<String>,
    /// Name of the application [default: that of the program]
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Only write the files for editors, as after an upgrade
    #[arg(long, conflicts_with_all = ["program", "name"])]
    editor: bool,
}

/// What `trellis init` writes and says.
struct Project {
    /// Each with its path.
    files: Vec<(String, String)>,
    /// Further lines for `[run]`, if `trellis.toml` is new.
    run_settings: String,
    /// The tables that it needs in `trellis.toml`.
    tables: &'static str,
    /// What the user does next.
    next: String,
}

pub(crate) fn run(trellis: Trellis, arguments: &Arguments) -> Result<(), Failure> {
    let Some(program) = &arguments.program else {
        return editor::write_files(trellis);
    };
    let known = Starter::find(program);
    let file = Path::new(program).file_name().unwrap_or_default();
    let name = arguments.name.as_deref().or(known.map(|it| it.name));
    let name = name.map_or_else(|| file.to_string_lossy().into_owned(), str::to_owned);
    if let Err(error) = name.parse::<trellis_domain::AppName>() {
        return Err(Failure::usage(format!(
            "{error}; choose a name with --name"
        )));
    }
    let is_shipped = trellis_systems::applications()
        .names()
        .any(|it| it == program);
    if is_shipped && known.is_none() && name == *program {
        return Err(Failure::usage(format!(
            "{program} is a part of Trellis and needs no file; use it with `trellis test --app {program}`, or choose another name with --name"
        )));
    }
    let Project {
        mut files,
        run_settings,
        tables,
        next,
    } = match program.as_str() {
        "web" => web::project(&name),
        _ => project(program, known, &name),
    };
    let has_settings = Path::new("trellis.toml").exists();
    if !has_settings {
        let settings = format!(
            "#:schema {}\n{SETTINGS}{run_settings}{tables}",
            FileKind::Settings.path()
        );
        files.push(("trellis.toml".to_owned(), settings));
    }
    let existing = files.iter().find(|(path, _)| Path::new(path).exists());
    if let Some((path, _)) = existing {
        return Err(Failure::usage(format!(
            "{path} already exists; choose another name with --name"
        )));
    }
    for (path, text) in &files {
        editor::write(path, text)?;
        print_progress(format_args!("wrote {path}"));
    }
    editor::write_files(trellis)?;
    if has_settings && !tables.is_empty() {
        print_progress(format_args!(
            "\nAdd this to your trellis.toml, where it applies to all features:\n{tables}"
        ));
    }
    print_progress(format_args!("\n{next}"));
    Ok(())
}

/// An application file and a first feature for one program.
fn project(program: &str, known: Option<&Starter>, name: &str) -> Project {
    let app = known.map_or_else(|| template(program), |known| known.file.to_owned());
    let first = known.and_then(|known| known.feature(name));
    let before_run = match known {
        Some(known) if known.is_complete => String::new(),
        Some(_) => format!("add the files that the comments in apps/{name}.toml ask for, and "),
        None => format!("edit apps/{name}.toml to pass the listen address to {program}, and "),
    };
    let mut files = vec![
        application_file(name, &app),
        (
            format!("features/{name}.feature"),
            first.unwrap_or_else(|| feature(name)),
        ),
    ];
    for (path, text) in known.map_or_default(|it| it.further_files(name)) {
        if Path::new(&path).extension().is_some_and(|it| it == "toml") {
            files.push((path, with_schema(&text)));
        } else {
            files.push((path, text));
        }
    }
    Project {
        files,
        run_settings: String::new(),
        tables: known.map_or("", |it| it.settings),
        next: format!("Next, {before_run}run:\n  trellis test"),
    }
}

/// The path of an application file, and its `text` with a link to the schema.
fn application_file(name: &str, text: &str) -> (String, String) {
    (format!("apps/{name}.toml"), with_schema(text))
}

/// The `text` of an application file in a folder of the project, with a link to the schema.
fn with_schema(text: &str) -> String {
    format!("#:schema ../{}\n{text}", FileKind::Application.path())
}

/// An application file with comments, for an unknown program.
fn template(program: &str) -> String {
    // Paths are relative to the file.
    let is_relative = program.contains('/') && !program.starts_with('/');
    let program = if is_relative {
        format!("../{}", program.trim_start_matches("./"))
    } else {
        program.to_owned()
    };
    format!(
        r#"# How a node runs. All fields: `trellis schema application`, or "Application files" in the manual.
program = "{program}"

# The arguments of the program. Each node has its own ports and folders:
# {{{{ node.http.listen }}}} is its listen address, such as 127.0.0.1:4711; {{{{ node.http.port }}}} is only the port,
# {{{{ node.data }}}} is a folder for its data, and {{{{ node.files }}}} the folder with its [files].
args = ["--listen", "{{{{ node.http.listen }}}}"]

# Its ports, with their usual numbers.
ports = {{ http = 8080 }}

# When a node is ready. Without this line: when all of its ports are open.
# ready = ["GET /health"]

# What an error with status 200 looks like, as a jq filter. Write "false" if all errors have an error status.
# error = ".error"

# The files that it logs to, beside its output. Write [] if there are none.
# logs = ["{{{{ node.data }}}}/server.log"]

# Values that features can check, as in `every node has status/role within 5 seconds`.
# watch = {{ status = "GET /status" }}

# For the steps about leaders and keys.
# roles = {{ leader = "status/role = leader" }}
# [client]
# write = {{ request = "PUT /keys/{{{{ key }}}}", body = "{{{{ value }}}}" }}
# read = "GET /keys/{{{{ key }}}}"

# [files]
# "config.yaml" = '''
# listen: {{{{ node.http.listen }}}}
# peers: [{{% for it in nodes %}}"{{{{ it.http.address }}}}",{{% endfor %}}]
# '''
"#
    )
}

fn feature(name: &str) -> String {
    format!(
        r#"Feature: {name} survives a restart

  Background:
    Given the application is "{name}"

  Scenario: One of three nodes is killed and comes back
    Given a cluster of 3 nodes
    When I kill NODE_2
    Then 2 nodes are running
    When I start NODE_2
    Then 3 nodes are running
"#
    )
}

#[cfg(test)]
mod tests {
    use std::fs;

    use trellis_apps::AppFile;

    use super::*;

    #[test]
    fn the_file_of_an_unknown_program_is_valid() {
        let folder = tempfile::tempdir().unwrap();
        for (program, expected) in [
            ("server", "server"),
            ("./target/server", "../target/server"),
            ("/opt/server", "/opt/server"),
        ] {
            let file = folder.path().join("app.toml");
            let text = template(program);
            assert!(
                text.contains(&format!("program = \"{expected}\"")),
                "{text}"
            );
            let with_keys = text
                .replace("# error =", "error =")
                .replace("# logs =", "logs =");
            assert_eq!(text.len(), with_keys.len() + 4);
            for text in [text, with_keys] {
                fs::write(&file, text).unwrap();
                AppFile::load(&file).unwrap();
            }
        }
    }
}
