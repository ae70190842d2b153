import MillraceBasics
import MillraceRESPFrontend

extension Topology {
    /// Three nodes, as one of them sees them. Node 1 has the address `n1:7001`, and so on.
    static func three(at own: UInt32 = 1, leader: UInt32?, down: [UInt32] = [], withoutPort: [UInt32] = []) -> Topology
    {
        func node(_ id: UInt32) -> Node {
            Node(
                id: NodeID(id), address: withoutPort.contains(id) ? nil : Address(host: "n\(id)", port: 7000 + Int(id)),
                isUp: !down.contains(id))
        }
        return Topology(
            own: node(own), others: [3, 2, 1].filter { $0 != own }.map(node), leader: leader.map { NodeID($0) })
    }
}
