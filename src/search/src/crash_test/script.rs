//! The shell script that shows a finding without Trellis.
//!
//! For a kill or a full disk, the script runs the real program on a copy of the original files,
//! and injects the fault with `strace`. No ordinary tool can simulate a power loss, so for that
//! fault the script checks the files that Trellis has saved.

use std::{
    collections::BTreeSet,
    env,
    ffi::{OsStr, OsString},
    os::unix::ffi::OsStrExt as _,
    path::{self, Path},
};

use readable::{joined, quoted};
use trellis_bootstrap::{FileCall, Moment, SUCCEEDED};

use super::{
    cases::{Cause, count_calls},
    checking::Finding,
    contents::Damage,
    judge::Problem,
    program::Program,
};

const RUNS_PROGRAM: &str = "Run `sh reproduce.sh` in the attached folder; it needs Linux and `strace`. It runs the real program on a copy of `before`, and exits with 1 if the data is lost. It is not a complete sandbox, so read it before you run it. If the program reads its standard input, give the script the same input. `crashed` has the files that Trellis saw.";
const CHECKS_FILES: &str = "Run `sh reproduce.sh` in the attached folder. It checks a copy of `crashed`, which has the files that the crash leaves, and exits with 1 if the data is lost. `before` has the original files.";
/// The script deletes its own copy, so it must not run in any other folder.
const FIND_FOLDER: &str = r#"[ ! -f "${0%/*}/reproduce.sh" ] || cd "${0%/*}"
[ -f reproduce.sh ] || { echo 'Run this in the folder of the report.'; exit 2; }"#;
const FUNCTIONS: &str = r#"make_copy_of() {
    chmod -Rf u+w "$copy"
    rm -rf "$copy" && mkdir -p "${copy%/*}" "$here/changes" && cp -a "$here/$1" "$copy" &&
        cd "$copy" || exit 2
}
# Runs a command in the copy. If the tested folder exists on this machine, the command may find
# it by itself. So it sees the copy there, and its changes beside it and in HOME are discarded.
in_copy() {
    [ "$folder" = "$copy" ] || set -- unshare -cm --keep-caps sh -ec '
        exec 9< .; mount -t tmpfs none "$0"; cd "$0"
        for real in "$HOME" "${1%/*}"; do
            [ -d "$real" ] && [ "$real" != / ] || continue
            n=$n.; mkdir upper$n work$n
            mount -t overlay -o "userxattr,lowerdir=$real,upperdir=upper$n,workdir=work$n" none "$real" ||
                mount --rbind -o ro "$real" "$real"
        done
        mount --no-canonicalize --bind /proc/self/fd/9 "$1"; cd "$1"; shift; exec "$@" 9<&-
    ' "$here/changes" "$folder" "$@"
    "$@"
}
lost() { echo 'The loss was reproduced.' >&2; exit 1; }"#;
/// A check that fails for another reason, such as a file that was left out, reproduces nothing.
const TRY_CHECK: &str = "make_copy_of before
check 0 > /dev/null || { echo 'The check fails even without a crash.'; exit 2; }
";
const WRITES: &str = "write,pwrite64,writev,pwritev,pwritev2,copy_file_range,sendfile,splice";
/// `strace` also counts the writes to pipes and to files outside the folder.
const OTHER_WRITES: u64 = 200;

pub(super) struct Script {
    /// Says how to run it, in Markdown.
    pub(super) introduction: &'static str,
    pub(super) text: String,
}

struct Writer<'a> {
    program: &'a Program<'a>,
    /// The absolute paths by which the user may have named the tested folder.
    folders: BTreeSet<String>,
}

impl Script {
    pub(super) fn new(program: &Program<'_>, finding: &Finding) -> Self {
        let given = path::absolute(&program.test.folder).ok();
        let folders = given.iter().chain([&program.sandbox.folder]);
        let folders = folders.filter_map(|it| Some(it.to_str()?.trim_end_matches('/').to_owned()));
        let writer = Writer {
            program,
            folders: folders.collect(),
        };
        let injection = match &finding.subject.cause {
            Cause::Crash {
                moment: Some(index),
                state,
            } if state.loss.is_none() && !state.is_cut => writer.kill(*index),
            Cause::FailedCall {
                call: FileCall::Writes,
                path,
                ..
            } => Some(writer.full_disk(path)),
            _ => None,
        };
        let (introduction, body) = if let Some(body) = injection {
            (
                RUNS_PROGRAM,
                format!("make_copy_of before\nin_copy strace -V > /dev/null || exit 2\n{body}"),
            )
        } else {
            let succeeded = u8::from(finding.subject.has_succeeded);
            let body = format!("make_copy_of crashed\ncheck {succeeded} || lost");
            (CHECKS_FILES, body)
        };
        let control = match finding.problem {
            Problem::Check(_) => TRY_CHECK,
            Problem::Files(_) => "",
        };
        let folder = quote(&program.sandbox.folder);
        let variables = exports(&program.sandbox.folder, "\"$root\"");
        let text = format!(
            "{FIND_FOLDER}\n\
            here=$PWD root= copy=$PWD/copy\n\
            [ -d {folder} ] || root=$here/root copy=$here/root{folder}\n\
            folder=$root{folder}\n\
            {variables}{FUNCTIONS}\n{}\n\n{control}{body}\necho 'The loss was not reproduced.'\n",
            writer.check(&finding.problem)
        );
        Self { introduction, text }
    }
}

impl Writer<'_> {
    /// Defines the function `check`, whose argument is 1 if the program has succeeded.
    fn check(&self, problem: &Problem) -> String {
        let body = match (problem, &self.program.test.check) {
            (Problem::Files(files), _) => joined(files.iter().map(show_damage), "\n    "),
            (Problem::Check(_), command) => {
                let command = self.word(command.as_deref().unwrap_or_default().as_ref());
                format!("in_copy env {SUCCEEDED}=$1 sh -c {command}")
            }
        };
        format!("check() {{\n    {body}\n}}")
    }

    /// Kills all processes of the program after the call of the moment with this index.
    fn kill(&self, index: usize) -> Option<String> {
        const OPENS: &str = "open,openat,openat2,creat";
        let moments = &self.program.recorded.moments;
        let moment = &moments[index];
        let (calls, pattern) = match moment.call.call {
            // No tool can stop a program between two stores to a mapping.
            _ if !moment.is_after => return None,
            FileCall::Syncs => return None,
            FileCall::Writes => (WRITES.to_owned(), "."),
            FileCall::Renames => ("rename,renameat,renameat2".to_owned(), "."),
            FileCall::Deletes => ("unlink,unlinkat,rmdir".to_owned(), "."),
            FileCall::Resizes => (
                format!("{OPENS},truncate,ftruncate,fallocate"),
                "O_TRUNC|(creat|truncate|fallocate)[(]",
            ),
            FileCall::Creates => (
                format!("{OPENS},mkdir,mkdirat,link,linkat,symlink,symlinkat"),
                "O_CREAT|(creat|mkdir|link)(at)?[(]",
            ),
        };
        // The source of a rename often has a random name.
        let path = |it: &'_ Moment| it.target.clone().unwrap_or(it.call.example.clone());
        let file = path(moment);
        let is_same =
            |it: &&Moment| it.is_after && it.call.call == moment.call.call && path(it) == file;
        let nth = moments[..=index].iter().filter(is_same).count();
        let (selection, pattern) = if moment.call.call == FileCall::Renames {
            // The option -P does not match the target of every kind of rename.
            (
                String::new(),
                last_argument(&file.file_name()?.to_string_lossy()),
            )
        } else {
            (select(&file), pattern.to_owned())
        };
        Some(format!(
            "# strace pauses the program after each of these calls, and prints the call to a pipe.\n\
            # When match number {nth} of the pattern arrives, that pipe kills the program.\n\
            calls={calls}\n\
            export fatal_call='{pattern}'\n\
            in_copy setsid -w strace -f -z -qqq -e signal=none -e trace=$calls -e inject=$calls:delay_exit=500ms \\\n    \
            -o '|[ $(grep -c -m {nth} -E \"$fatal_call\") = {nth} ] && kill -KILL 0' \\\n    \
            {selection}-- {}\n\
            [ $? = 137 ] || {{ echo 'The program has ended before that call. Does it need a file that was left out?'; exit 2; }}\n\
            check 0 || lost",
            self.command()
        ))
    }

    /// Lets one write after the other fail, until the loss appears.
    fn full_disk(&self, file: &Path) -> String {
        let writes = count_calls(&self.program.recorded, FileCall::Writes);
        let selection = if self.program.files.is_permanent(file) {
            select(file)
        } else {
            String::new()
        };
        let (save_input, input) = if self.program.input.has_data() {
            ("cat > \"$here/input\"\n", "\"$here/input\"")
        } else {
            ("", "/dev/null")
        };
        format!(
            "{save_input}\
            # Each round lets another write fail, as on a full disk.\n\
            for n in $(seq {}); do\n    \
            make_copy_of before\n    \
            in_copy strace -f -qqq -o /dev/fd/3 {selection}-e inject={WRITES}:error=ENOSPC:when=$n \\\n        \
            -- {} < {input} 3> \"$here/trace\"\n    \
            check $(($? == 0)) || lost\n    \
            grep -q INJECTED \"$here/trace\" || break\n\
            done",
            writes + OTHER_WRITES,
            self.command()
        )
    }

    fn command(&self) -> String {
        let folder = &self.program.sandbox.folder;
        let words = self.program.test.command.iter().map(|word| {
            // A script beside the tested folder is not beside the copy.
            let outer = folder.join(word).canonicalize();
            match outer {
                Ok(outer) if Path::new(word).starts_with("..") => self.word(outer.as_os_str()),
                _ => self.word(word),
            }
        });
        joined(words, " ")
    }

    /// Quotes `word`, with the variable `folder` in place of the tested folder.
    fn word(&self, word: &OsStr) -> String {
        let bytes = word.as_bytes();
        let is_in_name = |byte: &u8| byte.is_ascii_alphanumeric() || b"._-".contains(byte);
        for start in 0..bytes.len() {
            for folder in &self.folders {
                if let Some(rest) = bytes[start..].strip_prefix(folder.as_bytes())
                    && !rest.first().is_some_and(is_in_name)
                    && !bytes[..start].last().is_some_and(is_in_name)
                {
                    let parts = [
                        quote(OsStr::from_bytes(&bytes[..start])),
                        "\"$folder\"".to_owned(),
                        self.word(OsStr::from_bytes(rest)),
                    ];
                    return parts.into_iter().filter(|it| it != "''").collect();
                }
            }
        }
        quote(word)
    }
}

/// Lines that export the variables by which a program may find the tested `folder`.
///
/// They lead into the folder, as `HOME=$PWD/data` and `CONFIG=settings` do, or to a folder of
/// settings above it. `prefix` goes before each absolute path.
pub(super) fn exports(folder: &Path, prefix: &str) -> String {
    let export = |(name, value): (OsString, OsString)| {
        let name = name.into_string().ok()?;
        let is_name = name
            .bytes()
            .all(|it| it.is_ascii_alphanumeric() || it == b'_');
        if !is_name || value.is_empty() || ["PWD", "OLDPWD", "PATH", "_"].contains(&&*name) {
            return None;
        }
        let path = Path::new(&value);
        if path.is_relative() {
            let is_related = folder.join(path).exists();
            return is_related.then(|| format!("export {name}={}\n", quote(path)));
        }
        let real = path.canonicalize().unwrap_or(path.to_owned());
        let is_above = folder.strip_prefix(&real).is_ok_and(|below| {
            let is_hidden = below.as_os_str().as_bytes().starts_with(b".");
            name.starts_with("XDG_") || name == "HOME" && is_hidden
        });
        let is_related = real.starts_with(folder) || is_above;
        is_related.then(|| format!("export {name}={prefix}{}\n", quote(real)))
    };
    env::vars_os().filter_map(export).collect()
}

/// The options that limit `strace` to `file`. It compares paths as text, so each spelling counts.
fn select(file: &Path) -> String {
    let path = quote(file);
    let mut spellings = vec![format!("\"$folder\"/{path}"), format!("./{path}"), path];
    spellings.extend(file.file_name().map(quote));
    spellings.dedup();
    spellings.iter().flat_map(|it| ["-P ", it, " "]).collect()
}

/// A regular expression for a line of `strace` whose last path ends in the file `name`.
fn last_argument(name: &str) -> String {
    // strace escapes most other characters.
    let parts = name.chars().map(|it| match it {
        '.' | '-' | '_' | ' ' => format!("[{it}]"),
        _ if it.is_ascii_alphanumeric() => it.to_string(),
        _ => ".+".to_owned(),
    });
    format!(r#"["/]{}"[^"]*$"#, parts.collect::<String>())
}

/// A command that prints the damage and returns from `check`, if the file shows it.
fn show_damage(damage: &Damage) -> String {
    let file = quote(Path::new(".").join(&damage.file));
    let is_intact = if damage.is_old {
        format!("[ $1 = 0 ] || ! cmp -s \"$here/before\"/{file} {file}")
    } else {
        format!("cat {file} | tr -d '\\000' | grep -qa ''")
    };
    let text = quote(damage.to_string());
    format!("{is_intact} || {{ printf '%s\\n' {text}; return 1; }}")
}

/// Quotes `word` for a shell. Control characters and bytes that are not UTF-8 become calls of
/// `printf`, because the screen and the report would otherwise escape them.
pub(super) fn quote(word: impl AsRef<OsStr>) -> String {
    let word = word.as_ref();
    if let Some(text) = word.to_str()
        && readable::text(text) == text
    {
        return quoted(text);
    }
    let escaped = word.as_bytes().iter().map(|byte| match byte {
        b'/' | b'.' | b'_' | b' ' => char::from(*byte).to_string(),
        _ if byte.is_ascii_alphanumeric() => char::from(*byte).to_string(),
        _ => format!("\\{byte:03o}"),
    });
    format!("\"$(printf '{}')\"", escaped.collect::<String>())
}
