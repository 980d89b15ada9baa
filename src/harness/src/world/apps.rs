//! The applications of a run. A shipped one is loaded when it is needed, since loading all of them takes longer than a small scenario.

use std::sync::OnceLock;

use trellis_sessions::{AppRegistry, AppSource, FindError};

use super::app::SuiteApp;

/// The applications of a registry, in the order of their precedence.
#[derive(Default)]
pub(crate) struct SuiteApps {
    registry: AppRegistry,
    /// The chosen one and those of the project.
    own: Vec<SuiteApp>,
    shipped: Vec<(String, OnceLock<SuiteApp>)>,
}

impl SuiteApps {
    /// Loads `chosen` as the default, and all that do not ship with Trellis.
    pub(crate) fn load(registry: AppRegistry, chosen: Option<&str>) -> Result<Self, FindError> {
        let (mut own, mut shipped) = (Vec::<SuiteApp>::new(), Vec::new());
        if let Some(chosen) = chosen {
            own.push(registry.find(chosen)?.into());
        }
        for (name, source) in registry.sources() {
            if own.first().is_some_and(|it| it.name().as_str() == name) {
                continue;
            }
            match source {
                AppSource::Shipped => shipped.push((name.to_owned(), OnceLock::new())),
                _ => own.push(registry.find(name)?.into()),
            }
        }
        if chosen.is_none() {
            match registry.default_name() {
                Ok(name) => own.sort_by_key(|it| it.name().as_str() != name),
                Err(FindError::Ambiguous { known }) => own[0].rivals = Some(known),
                Err(FindError::NoDefault) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(Self {
            registry,
            own,
            shipped,
        })
    }

    /// Loads the shipped applications whose names are `wanted`. Returns whether one of them is new.
    pub(crate) fn load_shipped(&self, wanted: impl Fn(&str) -> bool) -> Result<bool, FindError> {
        let mut is_new = false;
        for (name, place) in &self.shipped {
            if place.get().is_none() && wanted(name) {
                let app = SuiteApp {
                    must_be_named: true,
                    ..self.registry.find(name)?.into()
                };
                is_new |= place.set(app).is_ok();
            }
        }
        Ok(is_new)
    }

    /// Those that are loaded. The first is the default, unless it must be named.
    pub(crate) fn loaded(&self) -> impl Iterator<Item = &SuiteApp> {
        let shipped = self.shipped.iter().filter_map(|(_, app)| app.get());
        self.own.iter().chain(shipped)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.own.is_empty() && self.shipped.is_empty()
    }

    /// The application called `name`, or the default one.
    pub(crate) fn get(&self, name: Option<&str>) -> Result<&SuiteApp, FindError> {
        let Some(name) = name else {
            let first = self.own.first().ok_or(FindError::NoDefault)?;
            return first.ambiguity().map_or(Ok(first), Err);
        };
        self.load_shipped(|shipped| shipped == name)?;
        let found = self.loaded().find(|app| app.name().as_str() == name);
        found.ok_or_else(|| FindError::Unknown {
            name: name.to_owned(),
            known: self.registry.names().collect::<Vec<_>>().join(", "),
        })
    }
}
