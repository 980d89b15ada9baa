//! The extended attributes that programs can give a file or a folder.

use std::{collections::BTreeMap, io, path::Path};

use rustix::{
    fs::{XattrFlags, getxattr, listxattr, removexattr, setxattr},
    io::Errno,
};

/// Their values, by their names.
pub(super) type Attributes = BTreeMap<Vec<u8>, Vec<u8>>;

pub(super) fn read(path: &Path) -> io::Result<Attributes> {
    let names = match sized(|buffer| listxattr(path, buffer)) {
        Err(Errno::NOTSUP) => Vec::new(),
        names => names?,
    };
    let own = names
        .split(|it| *it == 0)
        .filter(|it| it.starts_with(b"user."));
    own.map(|name| Ok((name.to_vec(), sized(|buffer| getxattr(path, name, buffer))?)))
        .collect()
}

pub(super) fn change(path: &Path, present: &Attributes, wanted: &Attributes) -> io::Result<()> {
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

/// With an empty buffer, each of these calls returns the size that it needs.
fn sized(call: impl Fn(&mut [u8]) -> Result<usize, Errno>) -> Result<Vec<u8>, Errno> {
    let mut buffer = vec![0; call(&mut [])?];
    if !buffer.is_empty() {
        call(&mut buffer)?;
    }
    Ok(buffer)
}
