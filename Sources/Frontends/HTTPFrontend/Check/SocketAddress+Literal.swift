import NIOCore

extension SocketAddress {
    /// The maximum length of an IP address as text, in bytes.
    private static let maximumLiteralBytes = 45

    /// Reads an IP address without a port, brackets or a zone.
    init?(literal bytes: some Collection<UInt8>) {
        // For a zone, NIO would ask the system about its interfaces. And it stops reading at a zero.
        guard bytes.count <= SocketAddress.maximumLiteralBytes,
            !bytes.contains(where: { $0 == UInt8(ascii: "%") || $0 == 0 }),
            let address = try? SocketAddress(ipAddress: String(decoding: bytes, as: UTF8.self), port: 0)
        else { return nil }
        self = address
    }
}
