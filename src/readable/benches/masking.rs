//! The time to mask a log, with ten times the cookies and ten times the lines.
//!
//! `cargo bench -p readable --bench masking --profile dev`

use std::{
    hash::{DefaultHasher, Hash as _, Hasher as _},
    time::Instant,
};

/// All JSON web tokens begin alike.
fn token(number: usize) -> String {
    let mut hasher = DefaultHasher::new();
    number.hash(&mut hasher);
    format!("eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOi{:016x}", hasher.finish())
}

/// The seconds to learn these cookies, and to mask 50 lines of about 100 bytes for each.
fn measure(cookies: usize) -> f64 {
    let begun = Instant::now();
    for number in 0..cookies {
        readable::conceal_named("session", &token(number));
    }
    for number in 0..50 * cookies {
        let session = token(number % cookies);
        let line = format!("request {number} served, see \"session\" {session} before the next");
        assert!(readable::masked(&line).contains("***"));
    }
    begun.elapsed().as_secs_f64()
}

fn main() {
    let [few, many] = [200, 2_000].map(measure);
    println!("{few:.2} and {many:.2} s, ratio {:.1}", many / few);
}
