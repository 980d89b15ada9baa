//! Why artifacts could not be made.

use std::{any::Any, error::Error, sync::Arc};

use cfgsync_core::DynCfgsyncError;
use thiserror::Error;

use crate::CatalogError;

/// Why an application could not make artifacts. All requests that waited for them get the same error.
#[derive(Debug, Clone, Error)]
pub enum MaterializeError {
    /// The application returned an error.
    #[error("the application failed")]
    Failed {
        /// The error of the application.
        source: Arc<dyn Error + Send + Sync>,
    },
    /// The application panicked.
    #[error("the application panicked: {message}")]
    Panicked {
        /// The message of the panic.
        message: String,
    },
    /// The catalog of the application is not valid.
    #[error("the catalog of the application is not valid")]
    Contradictory {
        /// The conflict.
        #[from]
        source: CatalogError,
    },
}

impl MaterializeError {
    pub(crate) fn failed(error: DynCfgsyncError) -> Self {
        Self::Failed {
            source: Arc::from(error),
        }
    }

    /// The error for a caught panic.
    pub(crate) fn panicked(payload: &(dyn Any + Send)) -> Self {
        let message = payload
            .downcast_ref::<&str>()
            .map(|text| (*text).to_owned())
            .or_else(|| payload.downcast_ref::<String>().cloned())
            .unwrap_or_else(|| "no message".to_owned());
        Self::Panicked { message }
    }
}
