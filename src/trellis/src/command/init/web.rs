//! `trellis init web`: a whole product as an example, with its programs and features.

use trellis_systems::Starter;

use super::{Project, application_file};

/// The example, with `name` as the name of its application.
pub(super) fn project(name: &str) -> Project {
    let postgres = Starter::find("postgres").expect("the file is shipped");
    let shop = include_str!("web/web.toml").replace("web/", &format!("{name}/"));
    let fixed = include_str!("web/web-fixed.toml").replace("web.toml", &format!("{name}.toml"));
    let beside = [
        ("shop.py", include_str!("web/shop.py")),
        ("database.py", include_str!("web/database.py")),
        ("schema.sql", include_str!("web/schema.sql")),
        ("db.toml", include_str!("web/db.toml")),
        ("postgres.toml", postgres.file),
    ];
    let features = [
        ("features", include_str!("web/web.feature")),
        ("searches", include_str!("web/search.feature")),
    ];
    let mut files = vec![
        application_file(name, &shop),
        application_file(&format!("{name}-fixed"), &fixed),
    ];
    files.extend(beside.map(|(file, text)| (format!("apps/{name}/{file}"), text.to_owned())));
    for (folder, text) in features {
        files.push((format!("{folder}/{name}.feature"), text.to_owned()));
    }
    Project {
        files,
        run_settings: format!("app = \"{name}\"\n"),
        tables: "",
        next: format!(
            "The shop needs Python 3.9 and PostgreSQL, which does not run as root.
Its last scenario finds a bug, and passes on the fixed version. Next, run:
  trellis test features/{name}.feature --app {name}
  trellis test features/{name}.feature --app {name}-fixed"
        ),
    }
}
