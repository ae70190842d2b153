import MillraceBasics
import Synchronization

/// `SENTINEL`: how clients find the primary and the other nodes.
extension Session {
    private static let sentinelSubcommands: [Subcommand] = [
        Subcommand("GET-MASTER-ADDR-BY-NAME name"), Subcommand("MASTER name"), Subcommand("MASTERS"),
        Subcommand("SENTINELS name"), Subcommand("REPLICAS name"), Subcommand("SLAVES name"), Subcommand("MYID"),
        Subcommand("CKQUORUM name"),
    ]

    mutating func sentinel(_ bytes: UnsafeRawBufferPointer) {
        guard let subcommand = subcommand(of: .sentinel, among: Session.sentinelSubcommands, bytes) else { return }
        let name: String = parser.argumentCount == 2 ? "" : argument(2, bytes)
        guard parser.argumentCount == 2 || options.sentinelNames.contains(name) else {
            let known: String = options.sentinelNames.joined(separator: "' or '")
            return fail("ERR No such master with that name; use '\(known)', or set --sentinel-name")
        }
        let view = state.sentinel.withLock { $0 }
        switch (subcommand, view.primary) {
        case ("get-master-addr-by-name", let primary?):
            output.array(count: 2)
            output.bulk(address(of: primary).host)
            output.bulk(String(address(of: primary).port))
        case ("get-master-addr-by-name", nil): output.nullArray()
        case ("master", let primary?): describe(primary: primary, name: name, in: view)
        case ("master", nil): fail("CLUSTERDOWN this node knows no primary yet; retry, or ask another node", .starting)
        case ("masters", let primary?):
            output.array(count: options.sentinelNames.count)
            for name in options.sentinelNames { describe(primary: primary, name: name, in: view) }
        // Only a majority keeps a leader. Counting Sentinels would miss the nodes that have no port for Redis clients.
        case ("ckquorum", _) where view.topology.leader == nil:
            fail("NOQUORUM this node reaches no majority with a leader; see 'millrace status'", .starting)
        case ("ckquorum", _):
            output.simple("OK the cluster has a majority and a leader")
        case ("sentinels", _):
            let others = view.nodes.filter { $0.id != view.topology.own.id }
            output.array(count: others.count)
            for node in others { describe(node, name: Session.runID(of: node), role: "sentinel") }
        case ("myid", _): output.bulk(Session.runID(of: view.topology.own))
        // The other nodes are not listed as replicas: clients would ask for their role, and find primaries.
        default: output.array(count: 0)
        }
    }

    /// The lines of `INFO sentinel`.
    var sentinelInfo: [String] {
        let view = state.sentinel.withLock { $0 }
        guard let primary = view.primary else { return ["sentinel_masters:0"] }
        return ["sentinel_masters:\(options.sentinelNames.count)"]
            + options.sentinelNames.enumerated().map { i, name in
                "master\(i):name=\(name),status=\(primary.isUp ? "ok" : "sdown"),address=\(address(of: primary)),"
                    + "slaves=0,sentinels=\(view.nodes.count)"
            }
    }

    func address(of node: Topology.Node) -> Address { node.address ?? Address(host: options.host, port: options.port) }

    private mutating func describe(primary: Topology.Node, name: String, in view: SentinelView) {
        describe(
            primary, name: name, role: "master",
            more: [
                ("role-reported", "master"), ("num-slaves", "0"), ("num-other-sentinels", "\(view.nodes.count - 1)"),
                ("quorum", "\(view.nodes.count / 2 + 1)"),
            ])
    }

    private mutating func describe(_ node: Topology.Node, name: String, role: String, more: [(String, String)] = []) {
        let address = address(of: node)
        let fields: [(String, String)] =
            [
                ("name", name), ("ip", address.host), ("port", "\(address.port)"), ("runid", Session.runID(of: node)),
                ("flags", node.isUp ? role : "s_down,\(role),disconnected"),
            ] + more
        output.map(count: fields.count)
        for (field, value) in fields {
            output.bulk(field)
            output.bulk(value)
        }
    }

    /// A node's number in the form of Redis's identifiers, which have 40 digits.
    private static func runID(of node: Topology.Node) -> String {
        let digits = node.id.description
        return String(repeating: "0", count: 40 - digits.count) + digits
    }
}
