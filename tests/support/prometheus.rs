//! A Prometheus server for tests of queries.

use std::{
    fs,
    io::{BufRead as _, BufReader},
    process::{Child, Command, Stdio},
    thread,
};

use crate::trellis_command::TrellisCommand;

/// A server with the configuration of `fixtures/monitoring`; killed when this is dropped.
pub struct Prometheus(Child);

impl Prometheus {
    /// Starts it in the folder of `trellis`, where it reads the folder `targets`. Returns it with its URL when it is ready.
    ///
    /// # Panics
    /// It does not start.
    pub fn start(trellis: &TrellisCommand) -> (Self, String) {
        trellis.write(
            "prometheus.yaml",
            include_str!("../../fixtures/monitoring/prometheus.yaml"),
        );
        fs::create_dir(trellis.path("targets")).expect("a folder can be created");
        let mut command = Command::new("prometheus");
        command.args([
            "--config.file=prometheus.yaml",
            "--storage.tsdb.path=data",
            "--web.listen-address=127.0.0.1:0",
        ]);
        let mut server = Self(
            command
                .current_dir(trellis.path(""))
                .stderr(Stdio::piped())
                .spawn()
                .expect("Prometheus is installed"),
        );
        let mut lines = BufReader::new(server.0.stderr.take().expect("stderr is piped"))
            .lines()
            .map_while(Result::ok);
        let (mut address, mut is_ready) = (None, false);
        while address.is_none() || !is_ready {
            let line = lines.next().expect("Prometheus keeps running");
            is_ready |= line.contains("Server is ready");
            if line.contains("Listening on") {
                address = line.split_once("address=").map(|(_, it)| it.to_owned());
            }
        }
        thread::spawn(|| lines.count());
        (
            server,
            format!("http://{}", address.expect("it logged its address")),
        )
    }
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}
