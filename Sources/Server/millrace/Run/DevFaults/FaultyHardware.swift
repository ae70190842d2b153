import MillracePeerTransport
import MillraceServer
import NIOCore
import WriteAheadLog

/// A node's disk and network, which do what the ``FaultBoard`` says.
struct FaultyHardware: Hardware {
    let node: Int
    let cluster: DevCluster
    let board: FaultBoard

    func disk(_ real: any Disk) -> any Disk { SlowDisk(real) { board[diskDelayOf: node] } }

    func connections(_ real: any PeerProtection) -> any PeerProtection { Connections(real: real, hardware: self) }

    /// A user may add a member that this cluster has not started. Its links always work.
    private func link(toPort port: Int?) -> FaultBoard.Link {
        let place: Int? = cluster.ports.firstIndex { $0.peers == port }
        return place.map { board[linkFrom: node, to: $0 + 1] } ?? .open(delay: .zero)
    }

    /// Puts a ``FaultyLink`` between the socket and the encryption. Only the end that dials knows at once who the other
    /// end is, so it plays the faults of both directions.
    private struct Connections: PeerProtection {
        let real: any PeerProtection
        let hardware: FaultyHardware

        var maximumSignatureBytes: Int { real.maximumSignatureBytes }

        func makeHandlers(isDialler: Bool) throws -> [any ChannelHandler] {
            let link: [any ChannelHandler] = isDialler ? [FaultyLink { hardware.link(toPort: $0?.port) }] : []
            return try link + real.makeHandlers(isDialler: isDialler)
        }

        func objection(toNodeAt host: String, on channel: any Channel) -> String? {
            real.objection(toNodeAt: host, on: channel)
        }

        func makeRelaySession(_ ends: RelayEnds, loop: any EventLoop) -> (any RelaySession)? {
            real.makeRelaySession(ends, loop: loop)
        }
    }
}
