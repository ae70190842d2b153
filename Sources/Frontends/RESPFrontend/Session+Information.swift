import MillraceAccessTokens
import MillraceConnections
import MillraceLimiterCore

/// The commands that describe the server.
extension Session {
    /// The version of Redis that `INFO` shows. Clients choose their commands by it, and health checks need it.
    private static let redisVersion = "7.2.0"

    /// Every node is a primary without replicas, since it answers all commands for all keys.
    private var infoSections: [(name: String, lines: [String])] {
        let statistics = totals.snapshot
        let rules: Int = directory?.rules.count { token?.decides.includes($0.rule.name) != false } ?? 0
        return [
            (
                "Server",
                [
                    "redis_version:\(Session.redisVersion)", "redis_mode:standalone", "server_name:millrace",
                    "millrace_version:\(options.version)", "tcp_port:\(options.port)",
                ]
            ),
            (
                "Clients",
                [
                    "connected_clients:\(statistics[.openConnections])",
                    "maxclients:\(options.budget.maximumConnections)",
                ]
            ),
            ("Persistence", ["loading:0"]),
            // They count the traffic of all rules.
            ("Stats", clearance == .all ? RESPCounter.allCases.map { "\($0.name):\(statistics[$0])" } : []),
            ("Replication", ["role:master", "connected_slaves:0"]),
            ("Cluster", ["cluster_enabled:0"]),
            ("Sentinel", sentinelInfo),
            ("Millrace", ["cluster_formed:\(directory == nil ? 0 : 1)", "rules:\(rules)"]),
        ]
    }

    /// `ROLE`: the role, the position in the replication stream, and the replicas.
    mutating func role() {
        output.array(count: 3)
        output.bulk("master")
        output.integer(0)
        output.array(count: 0)
    }

    /// `MODULE LIST`, which some clients send when they connect.
    mutating func listModules(_ bytes: UnsafeRawBufferPointer) {
        if subcommand(of: .module, among: [Subcommand("LIST")], bytes) != nil { output.array(count: 0) }
    }

    /// `INFO [section ...]`
    mutating func info(_ bytes: UnsafeRawBufferPointer) {
        var wanted: Set<String> = []
        for i in 1..<max(1, parser.argumentCount) {
            wanted.insert(Session.text(parser.argument(i, in: bytes)).lowercased())
        }
        let isAll = wanted.isEmpty || !wanted.isDisjoint(with: ["all", "default", "everything"])
        var text = ""
        for section in infoSections where isAll || wanted.contains(section.name.lowercased()) {
            if !text.isEmpty { text += "\r\n" }
            text += "# \(section.name)\r\n"
            for line in section.lines { text += line + "\r\n" }
        }
        output.verbatim(text)
    }

    private static let commandSubcommands: [Subcommand] = [
        Subcommand("COUNT"), Subcommand("LIST [filter ...]"), Subcommand("DOCS [name ...]"),
        Subcommand("INFO [name ...]"),
    ]

    /// `COMMAND [subcommand]`
    mutating func describeCommands(_ bytes: UnsafeRawBufferPointer) {
        let commands = CommandName.allCases.filter { $0 != .post && $0 != .host }
        guard parser.argumentCount > 1 else {
            output.array(count: commands.count)
            for command in commands { describe(command) }
            return
        }
        guard let subcommand = subcommand(of: .command, among: Session.commandSubcommands, bytes) else { return }
        switch subcommand {
        case "count": output.integer(Int64(commands.count))
        case "list":
            output.array(count: commands.count)
            for command in commands { output.bulk(command.text) }
        // An empty answer is enough: clients only use it to show hints to people.
        case "docs": output.map(count: 0)
        default:
            let named = parser.argumentCount - 2
            output.array(count: named == 0 ? commands.count : named)
            if named == 0 { for command in commands { describe(command) } }
            for i in 0..<named {
                if let command = CommandName(parser.argument(i + 2, in: bytes)), commands.contains(command) {
                    describe(command)
                } else {
                    output.null()
                }
            }
        }
    }

    /// Adds the name, arity, flags, first key, last key and step of a command, and four empty lists.
    private mutating func describe(_ command: CommandName) {
        output.array(count: 10)
        output.bulk(command.text)
        output.integer(Int64(command.arity))
        if command.keys != nil {
            output.array(count: 2)
            output.simple(command.isReadOnly ? "readonly" : "write")
        } else {
            output.array(count: 1)
        }
        output.simple("fast")
        output.integer(command.keys?.first ?? 0)
        output.integer(command.keys?.last ?? 0)
        output.integer(command.keys == nil ? 0 : 1)
        for _ in 0..<4 { output.array(count: 0) }
    }
}
