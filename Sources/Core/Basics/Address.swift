/// A network address: a host and a port.
public struct Address: Hashable, Sendable, CustomStringConvertible {
    /// A host name or a literal IPv4 or IPv6 address, without brackets.
    public var host: String
    /// 1 to 65535. A listener may use 0 to let the system pick a free port.
    public var port: Int

    public init(host: String, port: Int) {
        self.host = host
        self.port = port
    }

    /// The maximum length of a host, in bytes; DNS does not allow longer names.
    public static let maximumHostBytes = 255

    /// Reads `HOST:PORT` or `[IPV6]:PORT`.
    public init(parsing text: String) throws(InvalidAddress) {
        guard let colon = text.lastIndex(of: ":"), let port = Int(text[text.index(after: colon)...]),
            (0...65_535).contains(port)
        else { throw InvalidAddress(text, "write HOST:PORT, such as 127.0.0.1:8080") }
        var host = text[..<colon]
        if host.hasPrefix("["), host.hasSuffix("]") {
            host = host.dropFirst().dropLast()
        } else if host.contains(":") {
            throw InvalidAddress(text, "write an IPv6 address as [ADDRESS]:PORT")
        }
        guard !host.isEmpty else {
            throw InvalidAddress(text, "it has no host; write HOST:PORT, such as 127.0.0.1:\(port)")
        }
        guard host.utf8.count <= Address.maximumHostBytes else {
            throw InvalidAddress(text, "a host name has at most \(Address.maximumHostBytes) bytes")
        }
        self.init(host: String(host), port: port)
    }

    /// `HOST:PORT` or `[IPV6]:PORT`.
    public var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

    /// Whether only processes on this machine can reach it.
    public var isLoopback: Bool {
        if host == "localhost" || host == "::1" { return true }
        // Anything but plain numbers goes to a name server, which may answer `127.example.com` with any address.
        let parts = host.split(separator: ".", omittingEmptySubsequences: false)
        return (2...4).contains(parts.count) && parts[0] == "127"
            && parts.allSatisfy { UInt8($0).map(String.init) == String($0) }
    }
}
