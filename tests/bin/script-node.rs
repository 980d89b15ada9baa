//! An HTTP server whose responses come from a shell script: `script-node ADDRESS SCRIPT [ARGUMENT]..`.
//!
//! The script gets the method, the path and the body of a request as further arguments.
//! It prints the status, any headers, an empty line and the body. A stream of events stays open until its client leaves.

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
    let printed = output.stdout;
    let (head, body) = match printed.windows(2).position(|it| it == b"\n\n") {
        Some(end) => (&printed[..end], &printed[end + 2..]),
        None => (&b"500"[..], &b""[..]),
    };
    let head = String::from_utf8_lossy(head).replace('\n', "\r\n");
    let is_stream = head.contains("text/event-stream");
    let length = if is_stream {
        String::new()
    } else {
        format!("Content-Length: {}\r\n", body.len())
    };
    let head = format!("HTTP/1.1 {head}\r\nConnection: close\r\n{length}\r\n");
    stream.write_all(&[head.as_bytes(), body].concat())?;
    if is_stream {
        io::copy(&mut stream, &mut io::sink())?;
    }
    Ok(())
}
