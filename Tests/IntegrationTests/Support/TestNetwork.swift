import Foundation
import Glibc

/// A network for a few nodes, whose links can be cut and lose packets.
///
/// Each node has a network namespace. A bridge connects them, and nftables drops arriving packets. The test itself can
/// always reach all nodes.
final class TestNetwork {
    private let name = "ml\(getpid())"
    private let count: Int
    private var isDelaying = false
    /// The percentage of packets that are still lost after ``heal()``.
    var lastingLoss = 0
    /// Whether this process delays packets, and not the kernel. That needs no netem, but a machine with time to spare.
    var delaysItself = false
    private var delayLine: DelayLine?

    init(nodes count: Int) throws {
        self.count = count
        do {
            try ip("link add \(name)b type bridge")
            try ip("addr add 10.77.0.254/24 dev \(name)b")
            try ip("link set \(name)b up")
            for node in 1...count {
                try ip("netns add \(name)-\(node)")
                try ip("link add \(name)v\(node) type veth peer name eth0 netns \(name)-\(node)")
                try ip("link set \(name)v\(node) master \(name)b up")
                try ip("-n \(name)-\(node) addr add \(address(of: node))/24 dev eth0")
                try ip("-n \(name)-\(node) link set eth0 up")
                try ip("-n \(name)-\(node) link set lo up")
            }
        } catch {
            remove()
            throw error
        }
    }

    deinit { remove() }

    private func remove() {
        delayLine?.stop()
        for node in 1...count {
            try? ip("link del \(name)v\(node)")
            try? ip("netns del \(name)-\(node)")
        }
        try? ip("link del \(name)b")
    }

    func address(of node: Int) -> String { "10.77.0.\(node)" }

    /// A command that runs a program in a node's network namespace, in the same process.
    func command(at node: Int, _ program: String) throws -> [String] {
        [try Self.required("ip"), "netns", "exec", "\(name)-\(node)", program]
    }

    // MARK: Faults

    /// Drops all packets between these nodes from now on. To each node, the others seem silent.
    ///
    /// With a protocol, such as `tcp`, only its packets are dropped.
    func cut(_ pairs: [(Int, Int)], only protocol: String? = nil) throws {
        let kind = `protocol`.map { "meta l4proto \($0) " } ?? ""
        for (a, b) in pairs {
            try filter(at: a, "ip saddr \(address(of: b)) \(kind)drop")
            try filter(at: b, "ip saddr \(address(of: a)) \(kind)drop")
        }
    }

    /// Drops what this node sends to the others. It still hears them.
    func mute(_ node: Int) throws {
        for other in 1...count where other != node { try filter(at: other, "ip saddr \(address(of: node)) drop") }
    }

    /// Drops what the others send to this node, or only their packets of one protocol. They still hear it.
    func deafen(_ node: Int, only protocol: String? = nil) throws {
        let kind = `protocol`.map { "meta l4proto \($0) " } ?? ""
        for other in 1...count where other != node {
            try filter(at: node, "ip saddr \(address(of: other)) \(kind)drop")
        }
    }

    /// Cuts two nodes, and tells both at once that their connections have ended.
    func reset(_ a: Int, _ b: Int) throws {
        for (node, other) in [(a, b), (b, a)] {
            try filter(at: node, "ip saddr \(address(of: other)) meta l4proto tcp reject with tcp reset")
        }
    }

    /// Delays all packets that leave a node. Throws ``NotPossible`` if the kernel cannot do that.
    func delay(milliseconds: Int) throws {
        if delaysItself { return try routeThroughDelayLine(milliseconds: milliseconds) }
        for node in 1...count {
            let command = try self.command(at: node, Self.required("tc"))
            let change = "qdisc add dev eth0 root netem delay \(milliseconds)ms".split(separator: " ").map(String.init)
            do { try run(command[0], Array(command.dropFirst()) + change) } catch { throw NotPossible() }
        }
        isDelaying = true
    }

    private func routeThroughDelayLine(milliseconds: Int) throws {
        delayLine = try DelayLine(devices: (1...count).map { "\(name)t\($0)" }, milliseconds: milliseconds)
        for node in 1...count {
            try ip("link set \(name)t\(node) netns \(name)-\(node)")
            try ip("-n \(name)-\(node) link set \(name)t\(node) up")
        }
        // This route covers the nodes, and leaves out the test's own address.
        for node in 1...count {
            try ip("-n \(name)-\(node) route add 10.77.0.0/25 dev \(name)t\(node) src \(address(of: node))")
        }
    }

    struct NotPossible: Error {}

    /// Drops this percentage of the packets between nodes, in each direction.
    func lose(percent: Int) throws {
        for node in 1...count {
            try filter(at: node, "ip saddr 10.77.0.1-10.77.0.253 numgen random mod 100 < \(percent) drop")
        }
    }

    func heal() throws {
        for node in 1...count { try change(at: node, "flush chain inet faults arriving") }
        if lastingLoss > 0 { try lose(percent: lastingLoss) }
        delayLine?.stop()
        guard isDelaying else { return }
        isDelaying = false
        for node in 1...count { try ip("netns exec \(name)-\(node) tc qdisc del dev eth0 root") }
    }

    private func filter(at node: Int, _ rule: String) throws {
        try change(at: node, "add rule inet faults arriving \(rule)")
    }

    private func change(at node: Int, _ change: String) throws {
        let script = """
            add table inet faults
            add chain inet faults arriving { type filter hook input priority 0; }
            \(change)
            """
        let command = try self.command(at: node, Self.required("nft"))
        try run(command[0], Array(command.dropFirst()) + [script])
    }

    // MARK: Tools

    private func ip(_ arguments: String) throws {
        try run(Self.required("ip"), arguments.split(separator: " ").map(String.init))
    }

    private func run(_ program: String, _ arguments: [String]) throws {
        let result = try Binary.run(program: program, arguments)
        guard result.code == 0 else {
            throw HarnessError("'\(program) \(arguments.joined(separator: " "))' failed: \(result.errors)")
        }
    }

    private static func path(of tool: String) -> String? {
        ["/usr/sbin", "/sbin", "/usr/bin", "/bin"].map { "\($0)/\(tool)" }
            .first { FileManager.default.isExecutableFile(atPath: $0) }
    }

    private static func required(_ tool: String) throws -> String {
        guard let path = path(of: tool) else { throw HarnessError("there is no '\(tool)'") }
        return path
    }
}
