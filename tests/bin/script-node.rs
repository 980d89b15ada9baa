//! An HTTP server whose responses come from a shell script: `script-node ADDRESS SCRIPT [ARGUMENT]..`.
//!
//! The script gets the method, the path and the body of a request as further arguments.
//! It prints the status, any headers, an empty line and the body.

use std::{
    env,
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{TcpListener, TcpStream},
    process::Command,
    thread,
};

fn main() -> io::Result<()> {
    let address = env::args().nth(1).unwrap_or_default();
    for stream in TcpListener::bind(address)?.incoming() {
        thread::spawn(move || serve(&stream?));
    }
    Ok(())
}

fn serve(mut stream: &TcpStream) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    let lines = reader.by_ref().lines().map_while(Result::ok);
    let head: Vec<_> = lines.take_while(|it| !it.is_empty()).collect();
    let Some(request) = head.first() else {
        return Ok(());
    };
    let length = head.iter().find_map(|line| {
        let line = line.to_lowercase();
        line.strip_prefix("content-length: ")?.parse().ok()
    });
    let body = io::read_to_string(reader.take(length.unwrap_or(0)))?;

    let output = Command::new("sh")
        .args(env::args().skip(2))
        .args(request.split(' ').take(2))
        .arg(body)
        .output()?;
    let printed = String::from_utf8_lossy(&output.stdout);
    let (head, body) = printed.split_once("\n\n").unwrap_or(("500", ""));
    let response = format!(
        "HTTP/1.1 {}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
        head.replace('\n', "\r\n"),
        body.len()
    );
    stream.write_all(response.as_bytes())
}
