//! Addresses in the notation of libp2p.

use std::net::IpAddr;

use trellis_bootstrap::{Address, Transport};

pub(super) fn text(Address { host, port, .. }: &Address, transport: Transport) -> String {
    let kind = match host.parse() {
        Ok(IpAddr::V4(_)) => "ip4",
        Ok(IpAddr::V6(_)) => "ip6",
        Err(_) => "dns",
    };
    match transport {
        Transport::Tcp => format!("/{kind}/{host}/tcp/{port}"),
        Transport::Udp => format!("/{kind}/{host}/udp/{port}/quic-v1"),
    }
}

/// The binary form for QUIC. `None` for a host name of more than 127 bytes.
pub(super) fn bytes(Address { host, port, .. }: &Address) -> Option<Vec<u8>> {
    const UDP: &[u8] = &[0x91, 0x02];
    const QUIC_V1: &[u8] = &[0xcd, 0x03];
    let host = match host.parse() {
        Ok(IpAddr::V4(ip)) => [&[0x04][..], &ip.octets()].concat(),
        Ok(IpAddr::V6(ip)) => [&[0x29][..], &ip.octets()].concat(),
        Err(_) => [
            &[0x35, i8::try_from(host.len()).ok()?.cast_unsigned()],
            host.as_bytes(),
        ]
        .concat(),
    };
    Some([&host, UDP, &port.to_be_bytes(), QUIC_V1].concat())
}
