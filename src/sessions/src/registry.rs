//! The registry of applications: those in Rust, those of files, and those that ship with Trellis.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use readable::joined;
use thiserror::Error;
use trellis_apps::FileApp;
use trellis_settings::{TomlError, suggest};

use crate::{ScenarioApp, StepResult};

type Load = Arc<dyn Fn() -> Result<ScenarioApp, TomlError> + Send + Sync>;
type Binding = Arc<dyn Fn(ScenarioApp, &FileApp) -> StepResult<ScenarioApp> + Send + Sync>;

/// Where an application comes from. An earlier source takes precedence, for a name and as the default.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum AppSource {
    /// A composition root registered it.
    Code,
    /// A file in the folder of applications.
    Folder,
    /// A composition root registered it, unless a file has its name.
    Fallback,
    /// It ships with Trellis. It is never the default: a project whose own files are not found must not pass on another system.
    Shipped,
}

/// Why the registry has no application.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum FindError {
    /// None has this name.
    #[error("unknown application {name:?}; known applications: {known}")]
    Unknown {
        /// The name.
        name: String,
        /// The known names.
        known: String,
    },
    /// None was named, and there is no default.
    #[error("there is no application; describe one in apps/NAME.toml, which `trellis init` writes")]
    NoDefault,
    /// None was named, and several could be the default.
    #[error(
        "several applications could be meant: {known}; choose one with --app, or write app = \"NAME\" below [run] in trellis.toml"
    )]
    Ambiguous {
        /// Their names.
        known: String,
    },
    /// Its file is invalid.
    #[error(transparent)]
    File(#[from] TomlError),
}

/// Applications by name. Files are read when their application is needed.
#[derive(Clone, Default)]
pub struct AppRegistry {
    /// In the order of precedence, one for each name.
    entries: Vec<Entry>,
    bindings: BTreeMap<&'static str, Binding>,
}

#[derive(Clone)]
struct Entry {
    source: AppSource,
    name: String,
    load: Load,
    /// The application for which it stands in.
    rehearses: Option<&'static str>,
}

impl AppRegistry {
    /// Adds an application, unless one with its name takes precedence.
    pub fn add(&mut self, source: AppSource, app: ScenarioApp) {
        self.add_with(source, &app.name().to_string(), move || Ok(app.clone()));
    }

    /// The same for an application that `load` makes when it is needed.
    pub fn add_with(
        &mut self,
        source: AppSource,
        name: &str,
        load: impl Fn() -> Result<ScenarioApp, TomlError> + Send + Sync + 'static,
    ) {
        self.insert(Entry {
            source,
            name: name.to_owned(),
            load: Arc::new(load),
            rehearses: None,
        });
    }

    /// Adds the TOML files in `folder`, which need not exist.
    pub fn add_folder(&mut self, folder: &Path) {
        let entries = fs::read_dir(folder).into_iter().flatten().flatten();
        let mut files: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
        files.retain(|file| is_toml(file));
        files.sort();
        for file in files {
            self.add_with(AppSource::Folder, &stem(&file), move || {
                Ok(FileApp::load(&file)?.into())
            });
        }
    }

    /// Adds a binding, which application files select by `binding = "NAME"`. It gets the application and its file, and adds ports.
    pub fn add_binding(
        &mut self,
        name: &'static str,
        bind: impl Fn(ScenarioApp, &FileApp) -> StepResult<ScenarioApp> + Send + Sync + 'static,
    ) {
        self.bindings.insert(name, Arc::new(bind));
    }

    /// Adds the applications and bindings of `other`.
    pub fn merge(&mut self, other: Self) {
        self.bindings.extend(other.bindings);
        for entry in other.entries {
            self.insert(entry);
        }
    }

    /// The application with this name, or of this file if it ends in `.toml`.
    pub fn find(&self, name: &str) -> Result<ScenarioApp, FindError> {
        match self.entries.iter().find(|entry| entry.name == name) {
            Some(entry) => Ok(self.open(entry)?),
            None if is_toml(name.as_ref()) => Ok(self.load(name.as_ref())?),
            None => Err(FindError::Unknown {
                name: name.to_owned(),
                known: joined(self.names(), ", "),
            }),
        }
    }

    /// Like [`AppRegistry::find`]; without a name, the default application.
    pub fn choose(&self, name: Option<&str>) -> Result<ScenarioApp, FindError> {
        self.find(name.map_or_else(|| self.default_name(), Ok)?)
    }

    /// The first application in Rust, or the only file that is neither a variant nor a dependency of another.
    #[doc(hidden)]
    pub fn default_name(&self) -> Result<&str, FindError> {
        let first = self
            .entries
            .first()
            .filter(|it| it.source != AppSource::Shipped);
        let first = first.ok_or(FindError::NoDefault)?;
        let entries = self.entries.iter();
        let files: Vec<&Entry> = entries
            .take_while(|it| it.source == AppSource::Folder)
            .collect();
        if files.len() < 2 {
            return Ok(&first.name);
        }
        let apps = files.iter().map(|it| self.open(it));
        let apps: Vec<ScenarioApp> = apps.collect::<Result<_, _>>()?;
        let own: BTreeSet<PathBuf> = apps.iter().filter_map(|it| sources_of(it).next()).collect();
        let needed = apps.iter().flat_map(ScenarioApp::all_needed);
        let needed: BTreeSet<PathBuf> = needed.flat_map(|it| sources_of(it.app)).collect();
        let is_product = |app: &ScenarioApp| {
            let mut sources = sources_of(app);
            !sources.next().is_some_and(|it| needed.contains(&it))
                && !sources.any(|it| own.contains(&it))
        };
        let names = || files.iter().map(|it| it.name.as_str());
        let products = names().zip(&apps).filter(|(_, app)| is_product(app));
        let known = match products.map(|(name, _)| name).collect::<Vec<_>>() {
            products if products.len() == 1 => return Ok(products[0]),
            products if products.is_empty() => joined(names(), ", "),
            products => joined(products, ", "),
        };
        Err(FindError::Ambiguous { known })
    }

    /// The application of `file`.
    pub fn load(&self, file: &Path) -> Result<ScenarioApp, TomlError> {
        self.resolve(FileApp::load(file)?.into())
    }

    /// All names, in the order of precedence.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().map(|entry| entry.name.as_str())
    }

    /// All names with their sources, in the order of precedence.
    pub fn sources(&self) -> impl Iterator<Item = (&str, AppSource)> {
        self.entries.iter().map(|it| (it.name.as_str(), it.source))
    }

    /// All applications, in the order of precedence.
    pub fn all(&self) -> Result<Vec<(AppSource, ScenarioApp)>, TomlError> {
        let load = |entry: &Entry| Ok((entry.source, self.open(entry)?));
        self.entries.iter().map(load).collect()
    }

    /// Applies the binding that the file of `app` selects, and loads the files in its `needs`. A second call changes nothing.
    pub fn resolve(&self, mut app: ScenarioApp) -> Result<ScenarioApp, TomlError> {
        let Some(file) = app.file.clone().filter(|_| app.needed.is_none()) else {
            return Ok(app);
        };
        // A chain port from Rust takes precedence.
        if let Some(key) = file.file().binding().filter(|_| app.chain.is_none()) {
            let bind = self.bindings.get(key.name()).ok_or_else(|| {
                let help = suggest(key.name(), self.bindings.keys().copied());
                key.error(format!("unknown binding {:?}", key.name()))
                    .with_help(help)
            })?;
            app = bind(app, &file).map_err(|error| key.error(error.to_string()))?;
        }
        let needs = file.file().needs.iter();
        let needed = needs.map(|(name, path)| Ok((name.clone(), self.dependency(path)?)));
        app.needed = Some(needed.collect::<Result<_, _>>()?);
        Ok(app)
    }

    /// Gives the application `rehearsal` the phrases of whichever application is called `original`.
    #[doc(hidden)]
    pub fn let_rehearse(&mut self, rehearsal: &str, original: &'static str) {
        for entry in self.entries.iter_mut().filter(|it| it.name == rehearsal) {
            entry.rehearses = Some(original);
        }
    }

    fn open(&self, entry: &Entry) -> Result<ScenarioApp, TomlError> {
        let mut app = (entry.load)()?;
        let mut entries = self.entries.iter();
        if let Some(original) = entries.find(|it| entry.rehearses == Some(&it.name))
            && let Some((own, other)) = app.file.as_ref().zip((original.load)()?.file)
        {
            app = FileApp::new(own.file().with_phrases_of(other.file())).into();
        }
        self.resolve(app)
    }

    /// The application of a file in `needs`, or the one in Rust that replaces it.
    fn dependency(&self, file: &Path) -> Result<ScenarioApp, TomlError> {
        let mut entries = self.entries.iter();
        if let Some(entry) =
            entries.find(|entry| entry.source == AppSource::Code && entry.name == stem(file))
        {
            let app = (entry.load)()?;
            // Only paths are checked for cycles, not names.
            if app.file.iter().all(|it| it.file().needs.is_empty()) {
                return self.resolve(app);
            }
        }
        self.load(file)
    }

    fn insert(&mut self, new: Entry) {
        self.entries
            .retain(|it| it.name != new.name || it.source <= new.source);
        if self.entries.iter().all(|it| it.name != new.name) {
            let index = self.entries.partition_point(|it| it.source <= new.source);
            self.entries.insert(index, new);
        }
    }
}

/// Its file, and each that this extends.
fn sources_of(app: &ScenarioApp) -> impl Iterator<Item = PathBuf> {
    let sources = app.file.iter().flat_map(|it| it.file().sources());
    sources.map(|it| it.canonicalize().unwrap_or_else(|_| it.clone()))
}

fn is_toml(file: &Path) -> bool {
    file.extension()
        .is_some_and(|end| end.eq_ignore_ascii_case("toml"))
}

fn stem(file: &Path) -> String {
    file.file_stem()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}

#[cfg(test)]
mod tests {
    use super::{AppSource::*, *};

    fn named(name: &str) -> ScenarioApp {
        FileApp::without_file(name.parse().unwrap()).into()
    }

    #[test]
    fn the_source_decides_the_precedence_and_a_shipped_application_is_never_the_default() {
        let mut apps = AppRegistry::default();
        apps.add(Shipped, named("a"));
        assert!(matches!(apps.choose(None), Err(FindError::NoDefault)));
        for (source, name) in [(Fallback, "b"), (Folder, "a"), (Code, "c"), (Folder, "c")] {
            apps.add(source, named(name));
        }
        let sources = apps.all().unwrap().into_iter().map(|(source, _)| source);
        let all: Vec<_> = sources.zip(apps.names()).collect();
        assert_eq!(all, [(Code, "c"), (Folder, "a"), (Fallback, "b")]);
        assert_eq!(apps.choose(None).unwrap().name().as_str(), "c");
    }

    #[test]
    fn a_file_selects_its_binding_and_an_invalid_file_affects_no_other() {
        let folder = tempfile::tempdir().unwrap();
        for (file, binding) in [("good.TOML", "chain"), ("bad.toml", "chian")] {
            fs::write(
                folder.path().join(file),
                format!("image = 'i'\nbinding = '{binding}'"),
            )
            .unwrap();
        }
        let mut apps = AppRegistry::default();
        apps.add_folder(folder.path());
        apps.add_binding("chain", |app, _| Ok(app.with_extension(7_u8)));
        let twice = apps.resolve(apps.find("good").unwrap()).unwrap();
        assert!(twice.extensions::<u8>().eq([&7]));
        let shown = apps.all().err().unwrap().render(false);
        assert!(
            shown.contains("bad.toml:2:") && shown.contains("did you mean chain?"),
            "{shown}"
        );
    }
}
