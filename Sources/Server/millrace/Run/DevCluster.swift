import Foundation
import Logging
import MillraceBasics
import MillracePeerSecurity
import MillraceRuleFiles
import MillraceServer

/// The nodes of one `millrace dev`, and what they share. A node in a process of its own reads it from a file.
struct DevCluster: Codable, Sendable {
    /// The ports of one node.
    struct Ports: Codable, Sendable {
        var peers: Int
        var http: Int
        var resp: Int
        var grpc: Int
        var clients: Int
    }

    /// How the nodes authenticate each other.
    enum Trust: Codable, Sendable {
        case secret(line: String)
        case tls(certificate: String, key: String, authority: String?)
    }

    let folder: DevFolder
    /// Node 1 comes first.
    let ports: [Ports]
    let trust: Trust
    var rulesPaths: [String]
    let watchesRules: Bool
    /// The file of the clock under `--date`; nil for the machine's clock.
    let clockFile: String?
    let logLevel: Logger.Level

    var nodes: ClosedRange<Int> { 1...ports.count }

    /// The file of the authority that has issued the certificates; nil without TLS.
    var authority: String? { if case .tls(_, _, let authority) = trust { authority } else { nil } }

    /// The settings of all nodes. It reads the rules, which a pipe allows only once.
    func options() throws -> [NodeOptions] {
        let members: [Member] = nodes.map { Member(id: UInt32($0), address: DevPorts.address(ports[$0 - 1].peers)) }
        let wallClock: WallClock = try clockFile.map { try WallClock(keptIn: $0) } ?? .ofMachine
        var read: RuleSet?
        return try zip(nodes, ports).map { id, ports in
            var options = try NodeOptions(node: UInt32(id), members: members, dataFolder: folder.path(of: "\(id)"))
            switch trust {
            case .secret(let line): options.secrets = try ClusterSecret.read(line)
            case .tls(let certificate, let key, let authority):
                options.tls = TLSFiles(certificate: certificate, key: key, authority: authority)
            }
            options.http = DevPorts.address(ports.http)
            options.resp = DevPorts.address(ports.resp)
            options.grpc = DevPorts.address(ports.grpc)
            options.clients = DevPorts.address(ports.clients)
            (options.rulesPaths, options.watchesRules) = (rulesPaths, watchesRules)
            if read == nil { read = try options.readRules() }
            options.rules = read
            options.keyMemory = KeyMemory.standard(nodes: nodes.count)
            options.wallClock = wallClock
            return options
        }
    }

    /// Writes the file for ``DevNode``, and returns its path. `rules` are what ``rulesPaths`` hold.
    func save(rules: RuleSet?) throws -> String {
        var saved: DevCluster = self
        if let rules, rulesPaths.contains(where: TextFile.isPipe) {
            // This process has emptied the pipe.
            saved.rulesPaths = try rules.texts.enumerated().map { try folder.write($1, to: "rules-\($0).yaml") }
        }
        return try folder.write(String(decoding: JSONEncoder().encode(saved), as: UTF8.self), to: "cluster.json")
    }
}
