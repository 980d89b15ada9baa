//! Frames of a packet socket: a virtio-net header with the offloads of the kernel, an Ethernet header, and an IPv4 packet.

use std::net::Ipv4Addr;

/// The sizes of both headers before the IP packet.
const OFFLOAD_BYTES: usize = 10;
const PACKET_AT: usize = OFFLOAD_BYTES + 14;
/// The largest frame: a batch of the kernel has at most 64 KiB.
pub(crate) const FRAME_BYTES_MAX: usize = PACKET_AT + (64 << 10);

/// The receiver of the packet; `None` for a frame without a whole IP header.
pub(crate) fn destination(frame: &[u8]) -> Option<Ipv4Addr> {
    let octets: [u8; 4] = frame.get(PACKET_AT + 16..PACKET_AT + 20)?.try_into().ok()?;
    Some(octets.into())
}

/// The IP packet of a frame that has a [`destination`].
pub(crate) fn packet(frame: &[u8]) -> &[u8] {
    &frame[PACKET_AT..]
}

/// The ports of a TCP or UDP packet.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ports {
    pub(crate) source: u16,
    pub(crate) destination: u16,
    pub(crate) is_udp: bool,
}

/// Reads the ports of the packets of one link.
#[derive(Debug, Default)]
pub(crate) struct PortReader {
    /// The id and the ports of the last fragmented packet. Only its first fragment has them.
    fragmented: Option<(u16, Ports)>,
}

impl PortReader {
    /// `None` for another protocol. The frame must have a [`destination`].
    pub(crate) fn read(&mut self, frame: &[u8]) -> Option<Ports> {
        const TCP: u8 = 6;
        const UDP: u8 = 17;
        const MORE_FRAGMENTS: u16 = 0x2000;
        const FRAGMENT_OFFSET: u16 = 0x1fff;
        let packet = packet(frame);
        let word = |at: usize| Some(u16::from_be_bytes(*packet.get(at..)?.first_chunk()?));
        let protocol = Some(packet[9]).filter(|it| [TCP, UDP].contains(it))?;
        let id = word(4)?;
        let fragment = word(6)?;
        if fragment & FRAGMENT_OFFSET != 0 {
            let (first_id, ports) = self.fragmented?;
            return (first_id == id).then_some(ports);
        }
        let header_bytes = 4 * usize::from(packet[0] & 0xf);
        let ports = Ports {
            source: word(header_bytes)?,
            destination: word(header_bytes + 2)?,
            is_udp: protocol == UDP,
        };
        if fragment & MORE_FRAGMENTS != 0 {
            self.fragmented = Some((id, ports));
        }
        Some(ports)
    }
}

/// A UDP datagram without data, from 0.0.0.0 to `port` of 255.255.255.255.
pub(crate) fn empty_broadcast(port: u16) -> Vec<u8> {
    let offloads = [0; OFFLOAD_BYTES / 2];
    let ethernet = [0xffff, 0xffff, 0xffff, 0, 0, 0, 0x0800];
    // Version, length, id, fragment, TTL with protocol, checksum, and both addresses.
    let ip = [0x4500, 28, 0, 0, 0x0111, 0xb9d2, 0, 0, 0xffff, 0xffff];
    // Both ports, length, and no checksum.
    let udp = [0, port, 8, 0];
    let words = [&offloads[..], &ethernet, &ip, &udp].concat();
    words.into_iter().flat_map(u16::to_be_bytes).collect()
}

/// Whether the frame is a batch of UDP datagrams.
#[cfg(test)]
pub(crate) fn is_udp_batch(frame: &[u8]) -> bool {
    const GSO_UDP_L4: u8 = 5;
    frame[1] == GSO_UDP_L4
}

/// Computes the TCP or UDP checksum, if the kernel left that to the device.
pub(crate) fn complete_checksum(frame: &mut [u8]) {
    const NEEDS_CHECKSUM: u8 = 1;
    let field = |at: usize| usize::from(u16::from_ne_bytes([frame[at], frame[at + 1]]));
    let start = OFFLOAD_BYTES + field(6);
    let at = start + field(8);
    if frame[0] & NEEDS_CHECKSUM == 0 || at + 2 > frame.len() {
        return;
    }
    // The field already has the sum of the pseudo-header.
    let word = |pair: &[u8]| u64::from(pair[0]) << 8 | u64::from(*pair.get(1).unwrap_or(&0));
    let sum: u64 = frame[start..].chunks(2).map(word).sum();
    // Never 0, which means "no checksum" in UDP.
    let checksum = 0xffff - sum % 0xffff;
    frame[at..at + 2].copy_from_slice(&checksum.to_be_bytes()[6..]);
}
