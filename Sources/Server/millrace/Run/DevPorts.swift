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

    static func address(_ port: Int) -> Address { Address(host: host, port: port) }

    /// Takes all ports of a node.
    mutating func take(for node: Int) throws -> DevCluster.Ports {
        DevCluster.Ports(
            peers: try take(usually: 7100 + node).port, http: try take(usually: 8080 + node).port,
            resp: try take(usually: 6380 + node).port, grpc: try take(usually: 9080 + node).port,
            clients: try take(usually: 7200 + node).port)
    }

    /// Throws if the port cannot be opened. A node's own error would advise an option that only `serve` has.
    mutating func take(usually usual: Int) throws -> Address {
        let wanted = Self.address(offset.map { usual + $0 } ?? 0)
        let address = try SocketAddress(ipAddress: wanted.host, port: wanted.port)
        do {
            let port = try ReservedPort(address)
            reserved.append(port)
            return Self.address(port.number)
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
