import ArgumentParser
import Foundation
import Logging
import MillraceBasics
import MillraceCommandLineSupport
import MillraceFaultFiles
import MillraceLimiterCore
import MillracePeerSecurity
import MillraceRuleFiles
import MillraceServer

/// `millrace dev`: a whole cluster on this machine, to try things out. Without faults, it is one process.
struct Dev: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run a whole cluster on this machine, with data in a temporary folder.",
        discussion: """
            Node i answers Redis clients on port 6380+i, HTTP on 8080+i, Envoy (gRPC) on 9080+i and embedded clients on \
            7200+i, all on 127.0.0.1; the nodes talk to each other on 7100+i. Ctrl-C stops it cleanly and removes the data.

            With --free-ports, any number of clusters can start at once. The command then prints one line of JSON, \
            and nothing else on the standard output. With --tls, its field tlsCa names the authority's file.

              {"nodes":[{"clients":"127.0.0.1:40517","grpc":"127.0.0.1:35293",
                "http":"127.0.0.1:44031","id":1,"resp":"127.0.0.1:38609"}]}

            With --faults, each node is a process of its own. The times of the faults count from the moment when the \
            cluster is up, and a further line says when each one begins and ends.
            """)

    @Option(help: "How many nodes: 1, 3 or 5. By default 3, or as many as the scenario of --faults has.")
    var nodes: Int?

    @Option(
        help: ArgumentHelp(
            "Rules to start with, instead of the rule 'demo'. Repeat it for several.", valueName: "file|folder"))
    var rules: [String] = []

    @Flag(help: "Apply --rules whenever they change.")
    var watchRules: Bool = false

    @Option(
        help: ArgumentHelp(
            "Pretend that it is this date or time, from 2026 to 2099, and let 'millrace clock skip' move it forward.",
            valueName: "2027-01-10"),
        transform: { try PretendedTime($0) })
    var date: PretendedTime?

    @Option(
        help: ArgumentHelp(
            "Play the faults of this scenario on the nodes. Without --rules, start with its rules.", valueName: "file"))
    var faults: String?

    @Flag(help: ArgumentHelp("Play the faults that the clients' cluster() writes to the input.", visibility: .hidden))
    var faultsFromInput: Bool = false

    @Flag(help: "Encrypt everything with TLS, with certificates for this run only.")
    var tls = false

    @Option(help: "How much to log: trace, debug, info, notice, warning, error or critical.")
    var logLevel: Logger.Level = .warning

    @Option(
        help: ArgumentHelp(
            "Add this to all ports, if one of them is taken. With 10, other commands need --http 127.0.0.1:8091.",
            valueName: "number"))
    var portOffset: Int = 0

    @Flag(help: "Choose free ports, and print them as one line of JSON once the rules are in force.")
    var freePorts: Bool = false

    @Flag(help: "Stop when the standard input is closed, as when the program that has started this one is killed.")
    var endWithInput: Bool = false

    func validate() throws {
        if let nodes, ![1, 3, 5].contains(nodes) {
            throw ValidationError("--nodes \(nodes): a cluster has 1, 3 or 5 nodes (a majority must be able to agree)")
        }
        guard !faultsFromInput || faults == nil && !endWithInput else {
            throw ValidationError("--faults-from-input needs the input for itself: omit --faults and --end-with-input")
        }
        guard !freePorts || portOffset == 0 else {
            throw ValidationError("--free-ports chooses all ports: omit --port-offset")
        }
        guard DevPorts.offsets.contains(portOffset) else {
            throw ValidationError(
                "--port-offset \(portOffset): ports go from 1 to 65535, so use \(DevPorts.offsets.lowerBound) to "
                    + "\(DevPorts.offsets.upperBound)")
        }
    }

    func run() async throws {
        try await withExitCodes {
            setUpLogging(logLevel)
            let scenario: DevScenario? = try faults.map { try DevScenario(path: $0, nodes: nodes) }
            let folder = try DevFolder()
            defer { folder.remove() }
            var ports = DevPorts(offset: freePorts ? nil : portOffset)
            defer { withExtendedLifetime(ports) {} }
            let cluster: DevCluster = try cluster(of: scenario, in: folder, ports: &ports)
            let all: [NodeOptions] = try cluster.options()
            let text: String = try freePorts ? addresses(of: all) : welcome(all)
            let whenReady: @Sendable () -> Void = { [endWithInput] in
                say(text)
                if endWithInput { DevInput.follow(atEnd: { kill(getpid(), SIGTERM) }) }
            }
            guard let source: FaultPlayer.Source = faultsFromInput ? .input : scenario.map({ .file($0.faults) }) else {
                return try await NodeProcess(nodes: all, endsWithTerminal: true, whenReady: whenReady).run()
            }
            // Otherwise each process would report the same mistake.
            try all[0].validate()
            let processes = try DevProcesses(of: cluster, savedIn: cluster.save(rules: all[0].rules))
            try await FaultyCluster(cluster: cluster, processes: processes, faults: source, whenReady: whenReady) {
                [freePorts] event, time in
                say(try freePorts ? Dev.line(of: event.fields(at: time)) : event.text(at: time))
            }.runUntilSignal()
        }
    }

    private func cluster(of scenario: DevScenario?, in folder: DevFolder, ports: inout DevPorts) throws -> DevCluster {
        let count: Int = scenario?.nodes ?? nodes ?? FaultPlan.defaultNodes
        let files: TLSFiles? = try tls ? ThrowawayFiles(in: folder.url).files : nil
        let clockFile: String = folder.path(of: "clock")
        if let date { _ = try WallClock(keptIn: clockFile, startingAt: date.ns) }
        return DevCluster(
            folder: folder, ports: try (1...count).map { try ports.take(for: $0) },
            trust: files.map { .tls(certificate: $0.certificate, key: $0.key, authority: $0.authority) }
                ?? .secret(line: ClusterSecret.random().line),
            rulesPaths: try rulesPaths(of: scenario, in: folder), watchesRules: watchRules,
            clockFile: date == nil ? nil : clockFile, logLevel: logLevel)
    }

    /// Those of `--rules`, or else a file with the scenario's rules or with a rule for the first request.
    private func rulesPaths(of scenario: DevScenario?, in folder: DevFolder) throws -> [String] {
        guard rules.isEmpty, !watchRules else { return rules }
        guard let scenario, !scenario.rules.isEmpty else {
            return [try folder.write("rules: [{name: demo, rate: 5/min}]\n", to: "demo.yaml")]
        }
        return [try folder.write(RuleFile.yaml(scenario.rules), to: "scenario.yaml")]
    }

    /// One line of JSON, for a program that has started this one.
    private func addresses(of nodes: [NodeOptions]) throws -> String {
        var json: [String: Any] = [:]
        json["nodes"] = nodes.map { node -> [String: Any] in
            [
                "id": Int(node.node), "http": "\(node.http!)", "resp": "\(node.resp!)", "grpc": "\(node.grpc!)",
                "clients": "\(node.clients!)",
            ]
        }
        if let authority: String = nodes[0].tls?.authority { json["tlsCa"] = authority }
        return try Dev.line(of: json)
    }

    private static func line(of json: [String: Any]) throws -> String {
        let data: Data = try JSONSerialization.data(
            withJSONObject: json, options: [.sortedKeys, .withoutEscapingSlashes])
        return String(decoding: data, as: UTF8.self)
    }

    /// The path and the body of a request that works with these rules, as arguments of `curl`.
    private func firstRequest(for rules: RuleSet?) -> String {
        guard let rule = rules?.rules.first(where: { $0.tries == nil }) else { return "/v1/rules" }
        return #"/v1/acquire -d '{"rule":"\#(rule.name)","key":"ann"}'"#
    }

    /// How to start this program from another terminal. After `swift run`, it is not on the `PATH`.
    private var command: String {
        guard let name = programArguments.first, name.contains("/") else { return "millrace" }
        let path = URL(filePath: name).standardizedFileURL.path
        let isPlain = path.allSatisfy { $0.isLetter || $0.isNumber || "/._-".contains($0) }
        return isPlain ? path : "'\(path.replacing("'", with: #"'\''"#))'"
    }

    private func welcome(_ nodes: [NodeOptions]) -> String {
        let resp = nodes.map { "\($0.resp!.port)" }
        let http = nodes.map { "\($0.http!.port)" }
        let grpc = nodes.map { "\($0.grpc!.port)" }
        let clients = nodes.map { "\($0.clients!.port)" }
        // With TLS, clients need to know who issued the certificate.
        let authority = nodes[0].tls?.authority
        let redis = authority.map { "redis-cli --tls --cacert \($0)" } ?? "redis-cli"
        let curl = authority.map { "curl -s --cacert \($0) https://" } ?? "curl -s "
        let (variable, scheme) = authority.map { ("MILLRACE_TLS_CA=\($0) ", "https://") } ?? ("", "")
        return """

            Millrace is up: \(nodes.count) node\(nodes.count == 1 ? "" : "s") on 127.0.0.1, \
            Redis protocol on \(resp.joined(separator: ", ")), HTTP on \(http.joined(separator: ", ")), \
            gRPC for Envoy on \(grpc.joined(separator: ", ")), embedded clients on \(clients.joined(separator: ", ")).

            The page is at \(authority == nil ? "http" : "https")://127.0.0.1:\(http[0])/

            Try, in another terminal:

              \(curl)127.0.0.1:\(http[0])\(firstRequest(for: nodes[0].rules))
              \(redis) -p \(resp[0]) CL.THROTTLE user:1 15 30 60      # needs no rule: 16 at once, then 30 a minute

            Add a rule of your own, and look at the cluster:

              echo 'rules: [{name: api, rate: 100/s}]' | \(variable)\(command) rules apply -f - --http \(scheme)127.0.0.1:\(http[0])
              \(variable)\(command) status --http \(scheme)127.0.0.1:\(http[0])

            Ctrl-C stops it.
            """
    }
}
