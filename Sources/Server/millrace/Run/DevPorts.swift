import MillraceBasics
import MillraceServer
import MillraceSystemCalls
import NIOCore

/// Chooses the ports of `millrace dev`, and keeps them for its nodes.
struct DevPorts {
    /// What is added to the usual ports; nil for free ports.
    private let offset: Int?
    private var reserved: [ReservedPort] = []

    /// The offsets that keep the ports of five nodes, 6381 to 9085, between 1 and 65535.
    static let offsets: ClosedRange<Int> = -6_380...56_450
    private static let host: String = "127.0.0.1"

    init(offset: Int?) { self.offset = offset }

    /// Throws if the port cannot be opened. A node's own error would advise an option that only `serve` has.
    mutating func take(usually usual: Int) throws -> Address {
        let wanted = Address(host: Self.host, port: offset.map { usual + $0 } ?? 0)
        let address = try SocketAddress(ipAddress: wanted.host, port: wanted.port)
        do {
            let port = try ReservedPort(address)
            reserved.append(port)
            return Address(host: Self.host, port: port.number)
        } catch {
            guard let offset else { throw StartFailure(.temporary, "cannot get a free port on \(Self.host): \(error)") }
            let isTaken: Bool = error.errnoCode == EADDRINUSE
            let other: Int = isTaken && Self.offsets.contains(offset + 10) ? offset + 10 : 0
            throw StartFailure(
                .temporary,
                "cannot listen on \(wanted): "
                    + (isTaken ? "another process listens there: stop it, or " : "\(error): ")
                    + "move all ports, for example with --port-offset=\(other)")
        }
    }
}
