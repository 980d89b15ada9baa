//! The standard variables of OpenTelemetry.

use std::env;

use url::Url;

use crate::RunSettings;

impl RunSettings {
    /// The receiver in `OTEL_EXPORTER_OTLP_ENDPOINT`, unless the settings name one or the variables ask for gRPC.
    pub fn standard_otlp_endpoint(&self) -> Option<Url> {
        let is_grpc = env::var("OTEL_EXPORTER_OTLP_PROTOCOL").is_ok_and(|it| it == "grpc");
        let url = env::var("OTEL_EXPORTER_OTLP_ENDPOINT").ok()?.parse().ok();
        url.filter(|_| self.otlp_endpoint.is_none() && !is_grpc)
    }
}
