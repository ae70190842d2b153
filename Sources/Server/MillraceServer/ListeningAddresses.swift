import Logging
import MillraceBasics
import MillraceSystemCalls
import NIOCore

/// Where a node binds its ports.
///
/// When a node starts, its name may not resolve yet or still have an old address, and its last process may still hold a
/// port. All that passes by itself, so the node waits before it opens any port.
struct ListeningAddresses: Sendable {
    /// One of the ports. The raw value is the name of its setting.
    enum Port: String, CaseIterable, Sendable {
        case listen, address, http, resp, grpc, clients
    }

    /// Why a port cannot be opened now, and what to do if that lasts.
    struct Obstacle: Error, Equatable {
        var description: String
    }

    /// Looks a host name up. It may block.
    typealias LookUp = @Sendable (Address) throws -> SocketAddress

    private(set) var addresses: [Port: Address] = [:]

    private static let pause: Duration = .milliseconds(250)

    init(_ options: NodeOptions) {
        addresses[options.listen == nil ? .address : .listen] = options.listen ?? options.address
        addresses[.http] = options.http
        addresses[.resp] = options.resp
        addresses[.grpc] = options.grpc
        addresses[.clients] = options.clients
    }

    subscript(port: Port) -> Address? { addresses[port] }

    /// For the other nodes.
    var peers: Address { addresses[.listen] ?? addresses[.address]! }

    /// The ports that are set, in a fixed order.
    var all: [(port: Port, address: Address)] {
        Port.allCases.compactMap { port in addresses[port].map { (port, $0) } }
    }

    /// Waits until all ports can be opened. Returns them with numeric hosts, so that binding needs no name server. Nil
    /// if the task is cancelled.
    func whenAvailable(
        within timeout: Duration, logger: Logger,
        lookUp: @escaping LookUp = { try SocketAddress.makeAddressResolvingHost($0.host, port: $0.port) }
    ) async throws(StartFailure) -> ListeningAddresses? {
        let deadline: ContinuousClock.Instant = .now + timeout
        var logged: Obstacle?
        repeat {
            guard let result = await blocking({ available(lookUp) }) else { return nil }
            switch result {
            case .success(let numeric): return numeric
            case .failure(let obstacle):
                guard .now < deadline else { throw StartFailure(.temporary, obstacle.description) }
                if obstacle != logged {
                    logger.warning("\(obstacle.description)", metadata: ["trying_for": "\(timeout)"])
                }
                logged = obstacle
            }
        } while (try? await Task.sleep(for: Self.pause)) != nil
        return nil
    }

    private func available(_ lookUp: LookUp) -> Result<ListeningAddresses, Obstacle> {
        var numeric: ListeningAddresses = self
        for (port, address) in all {
            let literal: SocketAddress? = try? SocketAddress(ipAddress: address.host, port: address.port)
            guard let found: SocketAddress = literal ?? (try? lookUp(address)), let host: String = found.ipAddress
            else {
                return .failure(
                    port.obstacle(at: address, "the name cannot be looked up: check it and the name server"))
            }
            switch Self.bindError(at: found) {
            case EADDRINUSE:
                return .failure(port.obstacle(at: address, "another process listens there: stop it"))
            case EADDRNOTAVAIL:
                return .failure(port.obstacle(at: address, "\(host) is not an address of this machine: add it"))
            // Other errors last, and the port's server explains them.
            default: if literal == nil { numeric.addresses[port]?.host = host }
            }
        }
        return .success(numeric)
    }

    /// Tries a port, and frees it again. Returns `errno`, or 0.
    private static func bindError(at address: SocketAddress) -> CInt {
        do { _ = try ReservedPort(address) } catch { return error.errnoCode }
        return 0
    }
}

extension ListeningAddresses.Port {
    fileprivate func obstacle(at address: Address, _ reason: String) -> ListeningAddresses.Obstacle {
        let other: String =
            self == .address
            ? "correct this node's --address or its entry in --cluster, or listen elsewhere with --listen 0.0.0.0:PORT"
            : "choose another address with --\(rawValue) HOST:PORT"
        return ListeningAddresses.Obstacle(description: "cannot listen on \(address): \(reason), or \(other)")
    }
}
