//! The extended attributes that programs can give a file or a folder.

use std::{collections::BTreeMap, io, path::Path};

use rustix::{
    buffer::spare_capacity,
    fs::{XattrFlags, getxattr, listxattr, removexattr, setxattr},
    io::Errno,
};

/// Their values, by their names.
pub(crate) type Attributes = BTreeMap<Vec<u8>, Vec<u8>>;

/// Linux allows no longer value, and no longer list of names.
const BYTES_MAX: usize = 64 << 10;

pub(crate) fn read(path: &Path) -> io::Result<Attributes> {
    let mut names = Vec::with_capacity(BYTES_MAX);
    match listxattr(path, spare_capacity(&mut names)) {
        Ok(_) | Err(Errno::NOTSUP) => {}
        Err(error) => return Err(error.into()),
    }
    let mut attributes = Attributes::new();
    let names = names.split(|it| *it == 0);
    for name in names.filter(|it| it.starts_with(b"user.")) {
        let mut value = Vec::with_capacity(BYTES_MAX);
        getxattr(path, name, spare_capacity(&mut value))?;
        value.shrink_to_fit();
        attributes.insert(name.to_vec(), value);
    }
    Ok(attributes)
}

pub(crate) fn change(path: &Path, present: &Attributes, wanted: &Attributes) -> io::Result<()> {
    if present == wanted {
        return Ok(());
    }
    for name in present.keys() {
        removexattr(path, &name[..])?;
    }
    for (name, value) in wanted {
        setxattr(path, &name[..], value, XattrFlags::empty())?;
    }
    Ok(())
}
