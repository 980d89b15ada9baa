//! The cost of load: `trellis run` against `hey` and `wrk`, on one nginx. It needs `apt-get install nginx-light hey wrk`.
//!
//! `cargo bench -p trellis --all-features --bench load`. After `--`, the path of an installed command replaces the one that cargo builds.
//! The tools run in turns, so that load on the machine affects all of them. Their CPU time includes their start.

mod command;
mod cpu;

use std::{
    fs,
    net::{TcpListener, TcpStream},
    path::PathBuf,
    process::{Child, Command, Stdio},
    thread::sleep,
    time::Duration,
};

use tempfile::TempDir;

const ROUNDS: usize = 3;
const SECONDS: u32 = 5;
/// The connections of `hey` and `wrk`; the default of `hey`.
const CONNECTIONS: u32 = 50;
const CONSTANT: &str = "request = 'GET /'";
/// Its response has the field that the filter `error` reads.
const CODED: &str = "request = 'GET /coded'";
const APP: &str = "program = 'sleep'\nargs = ['{{ node.http.port }}']\nports = { http = 80 }";
const VARYING: &str = r#"request = 'POST /{{ sequence % 100 }}', body = '{"id": {{ sequence }}}'"#;

fn main() {
    let bench = Bench::start();
    let keys = ["", "error = 'false'", "error = '.code > 0'"];
    let costs = medians(|| keys.map(|key| bench.with_key(key).cpu_us));
    for (key, cost) in keys.iter().zip(costs).skip(1) {
        let plain = costs[0];
        let ratio = cost / plain;
        println!("CPU with {key}: {cost:.0} us, without {plain:.0} us, ratio {ratio:.2}");
    }
    for rate in [3_000, 5_000, 10_000] {
        let [constant, varying, hey] = medians(|| {
            [
                bench.trellis(CONSTANT, rate, ""),
                bench.trellis(VARYING, rate, ""),
                bench.hey(rate),
            ]
            .map(|it| it.cpu_us)
        });
        for (name, ours) in [("trellis", constant), ("varying", varying)] {
            let ratio = ours / hey;
            println!("CPU at {rate}/s: {name} {ours:.0} us, hey {hey:.0} us, ratio {ratio:.2}");
        }
    }
    let [ours, hey, wrk, our_cpu, wrk_cpu] = medians(|| {
        let (hey, wrk) = (bench.hey(0), bench.wrk());
        let ours = bench.highest_kept();
        [ours.rate, hey.rate, wrk.rate, ours.cpu_us, wrk.cpu_us]
    });
    println!(
        "highest rate: trellis {ours:.0}/s, hey {hey:.0}/s, ratio {:.2}; wrk {wrk:.0}/s, ratio {:.2}",
        ours / hey,
        ours / wrk
    );
    let ratio = our_cpu / wrk_cpu;
    println!("CPU at that rate: trellis {our_cpu:.0} us, wrk {wrk_cpu:.0} us, ratio {ratio:.2}");
    let [early, late] = bench.memory_kb(10_000);
    let ratio = late / early;
    println!("memory at 10000/s: {early} kB after 10 s, {late} kB after 100 s, ratio {ratio:.2}");
}

struct Bench {
    folder: TempDir,
    command: PathBuf,
    nginx: Child,
    url: String,
}

#[derive(Default)]
struct Measured {
    has_passed: bool,
    /// Successes a second.
    rate: f64,
    /// For each of them.
    cpu_us: f64,
}

impl Bench {
    fn start() -> Self {
        let folder = tempfile::tempdir().expect("a folder can be created");
        let address = TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr());
        let address = address.expect("a port is free");
        let config = format!(
            "daemon off; master_process off; pid pid; events {{ worker_connections 12000; }}
            http {{ access_log off; default_type application/json;
                server {{ listen {address} backlog=4096;
                    location = /coded {{ return 200 '{{\"code\":0,\"healthy\":true}}'; }}
                    location / {{ return 200 '{{\"healthy\":true}}'; }} }} }}"
        );
        for (file, text) in [("nginx.conf", &*config), ("nginx.toml", APP)] {
            fs::write(folder.path().join(file), text).expect("the folder is writable");
        }
        let mut nginx = Command::new("/usr/sbin/nginx");
        nginx.args(["-e", "stderr", "-c", "nginx.conf", "-p"]);
        let nginx = nginx.arg(folder.path()).spawn();
        let mut bench = Self {
            nginx: nginx.expect("nginx is installed"),
            command: command::measured(),
            url: format!("http://{address}/"),
            folder,
        };
        while TcpStream::connect(address).is_err() {
            std::assert_matches!(bench.nginx.try_wait(), Ok(None), "nginx ended");
            sleep(Duration::from_millis(10));
        }
        bench
    }

    fn trellis_command(
        &self,
        request: &str,
        rate: u32,
        seconds: u32,
        expectation: &str,
    ) -> Command {
        let scenario = format!(
            "app = 'nginx.toml'\nrun_for = '{seconds}s'\nexternal.NGINX.url = '{}'
            workload = [{{ type = 'requests', {request}, per_second = {rate} }}]\n{expectation}",
            self.url
        );
        let folder = self.folder.path();
        fs::write(folder.join("load.toml"), scenario).expect("the folder is writable");
        let mut trellis = Command::new(&self.command);
        trellis.args(["run", "load.toml"]).current_dir(folder);
        trellis.env("TRELLIS_STATE", folder.join("state"));
        trellis
    }

    fn trellis(&self, request: &str, rate: u32, expectation: &str) -> Measured {
        let mut command = self.trellis_command(request, rate, SECONDS, expectation);
        measure(&mut command, " requests answered")
    }

    /// With a further `key` in the application file.
    fn with_key(&self, key: &str) -> Measured {
        let file = self.folder.path().join("nginx.toml");
        fs::write(&file, format!("{APP}\n{key}")).expect("the folder is writable");
        let measured = self.trellis(CODED, 5_000, "");
        fs::write(file, APP).expect("the folder is writable");
        measured
    }

    /// A rate is kept if the run passes, and 99 % of the requests are answered within 50 ms of when they were due.
    fn highest_kept(&self) -> Measured {
        let expectation = "expect = [{ type = 'latency', percent = 99, within = '50ms' }]";
        let (mut kept, mut missed, mut best) = (0, 128_000, Measured::default());
        while missed - kept > 2_000 {
            let rate = u32::midpoint(kept, missed);
            match self.trellis(CONSTANT, rate, expectation) {
                measured if measured.has_passed => (kept, best) = (rate, measured),
                _ => missed = rate,
            }
        }
        best
    }

    /// A `rate` of 0 is unlimited.
    fn hey(&self, rate: u32) -> Measured {
        let options = format!("-z {SECONDS}s -c {CONNECTIONS} -q {}", rate / CONNECTIONS);
        let mut hey = Command::new("hey");
        measure(hey.args(options.split(' ')).arg(&self.url), " responses")
    }

    fn wrk(&self) -> Measured {
        let options = format!("-d {SECONDS}s -c {CONNECTIONS} -t 1");
        let mut wrk = Command::new("wrk");
        measure(wrk.args(options.split(' ')).arg(&self.url), " requests in")
    }

    fn memory_kb(&self, rate: u32) -> [f64; 2] {
        let mut command = self.trellis_command(CONSTANT, rate, 102, "");
        let quiet = command.stdout(Stdio::null()).stderr(Stdio::null());
        let mut trellis = quiet.spawn().expect("the command starts");
        let sizes = [10, 90].map(|seconds| {
            sleep(Duration::from_secs(seconds));
            let status = fs::read_to_string(format!("/proc/{}/status", trellis.id()));
            let status = status.expect("it is a child of this process");
            let line = status.lines().find(|line| line.starts_with("RssAnon:"));
            number_before(" kB", line.expect("it still runs"))
        });
        assert!(trellis.wait().expect("it is a child").success());
        sizes
    }
}

impl Drop for Bench {
    fn drop(&mut self) {
        let _ = self.nginx.kill();
        let _ = self.nginx.wait();
    }
}

/// Runs a tool that prints the number of its successes before `label`.
fn measure(command: &mut Command, label: &str) -> Measured {
    let before = cpu::ticks_of_children();
    let output = command.output().expect("the tool is installed");
    let cpu_ms = (cpu::ticks_of_children() - before) * cpu::TICK_MS;
    let answered = number_before(label, &String::from_utf8_lossy(&output.stdout));
    Measured {
        has_passed: output.status.success(),
        rate: answered / f64::from(SECONDS),
        cpu_us: f64::from(cpu_ms) * 1e3 / answered,
    }
}

fn number_before(label: &str, text: &str) -> f64 {
    let before = text.split_once(label).map(|(before, _)| before);
    let number = before.and_then(|it| it.split_whitespace().last()?.parse().ok());
    number.unwrap_or_else(|| panic!("no number before {label:?}: {text}"))
}

fn medians<const N: usize>(round: impl Fn() -> [f64; N]) -> [f64; N] {
    let mut rounds = [(); ROUNDS].map(|()| round());
    std::array::from_fn(|index| {
        rounds.sort_by(|a, b| a[index].total_cmp(&b[index]));
        rounds[ROUNDS / 2][index]
    })
}
