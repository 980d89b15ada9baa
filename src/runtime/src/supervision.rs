//! The disks, clocks and crashes of the nodes of a cluster. The methods are in the file of their fault.

use std::sync::OnceLock;

use parking_lot::Mutex;

use crate::{
    Cluster,
    crash_data::CrashRecords,
    faults::{ArmedFaults, Damaged, IncompleteLoss},
};

/// The disks, clocks and crash points of the nodes of a cluster, and the data that their crashes leave.
#[derive(Clone, Copy)]
pub struct ClusterSupervision<'a> {
    pub(crate) cluster: &'a Cluster,
    pub(crate) state: &'a SupervisionState,
}

/// What those faults have done so far.
#[derive(Default)]
pub(crate) struct SupervisionState {
    /// Whether a step has counted earlier writes as written back.
    pub(crate) has_written_back: OnceLock<()>,
    pub(crate) incomplete_losses: Mutex<Vec<IncompleteLoss>>,
    pub(crate) crash_records: Mutex<CrashRecords>,
    pub(crate) armed: Mutex<ArmedFaults>,
    pub(crate) damaged: Mutex<Damaged>,
}

impl Cluster {
    /// The disks, clocks and crashes of its nodes.
    #[doc(hidden)]
    pub fn supervision(&self) -> ClusterSupervision<'_> {
        ClusterSupervision {
            cluster: self,
            state: &self.inner.supervision,
        }
    }
}
