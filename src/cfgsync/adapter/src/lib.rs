//! An application's part of cfgsync: when nodes are ready, and which files they get.
