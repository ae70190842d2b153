import ArgumentParser
import Foundation
import Logging
import MillraceBasics
import MillraceCommandLineSupport
import MillraceLimiterCore
import MillracePeerSecurity
import MillraceRuleFiles
import MillraceServer
import ServiceLifecycle

/// `millrace dev`: a whole cluster in one process, to try things out.
struct Dev: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run a whole cluster in this process, with data in a temporary folder.",
        discussion: """
            Node i answers Redis clients on port 6380+i, HTTP on 8080+i, Envoy (gRPC) on 9080+i and embedded clients on \
            7200+i, all on 127.0.0.1; the nodes talk to each other on 7100+i. Ctrl-C stops it cleanly and removes the data.

            With --free-ports, any number of clusters can start at once. The command then prints one line of JSON, \
            and nothing else on the standard output. With --tls, its field tlsCa names the authority's file.

              {"nodes":[{"clients":"127.0.0.1:40517","grpc":"127.0.0.1:35293",
                "http":"127.0.0.1:44031","id":1,"resp":"127.0.0.1:38609"}]}
            """)

    @Option(help: "How many nodes: 1, 3 or 5.")
    var nodes = 3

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
        guard [1, 3, 5].contains(nodes) else {
            throw ValidationError("--nodes \(nodes): a cluster has 1, 3 or 5 nodes (a majority must be able to agree)")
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
            // A killed process leaves its folder behind, and a later one may get the same number.
            let data = FileManager.default.temporaryDirectory.appendingPathComponent(
                "millrace-dev-\(UUID().uuidString)")
            defer { try? FileManager.default.removeItem(at: data) }
            var ports = DevPorts(offset: freePorts ? nil : portOffset)
            defer { withExtendedLifetime(ports) {} }
            let all: [NodeOptions] = try options(in: data, ports: &ports)
            let text: String = try freePorts ? addresses(of: all) : welcome(all)
            try await NodeProcess(nodes: all, endsWithTerminal: true) { [endWithInput] in
                say(text)
                if endWithInput { Thread.detachNewThread { Dev.stopAtEndOfInput() } }
            }.run()
        }
    }

    private static func stopAtEndOfInput() {
        while getchar() != EOF {}
        kill(getpid(), SIGTERM)
    }

    private func options(in data: URL, ports: inout DevPorts) throws -> [NodeOptions] {
        let members: [Member] = try (1...nodes).map {
            Member(id: UInt32($0), address: try ports.take(usually: 7100 + $0))
        }
        let secret = ClusterSecret.random()
        let certificate = try tls ? ThrowawayFiles(in: data).files : nil
        let paths: [String] = try rules.isEmpty && !watchRules ? [writeDemoRule(in: data)] : rules
        let wallClock: WallClock = date.map { WallClock(startingAt: $0.ns) } ?? .ofMachine
        var read: RuleSet?
        return try (1...nodes).map { id in
            var options = try NodeOptions(
                node: UInt32(id), members: members, dataFolder: data.appendingPathComponent("\(id)").path)
            if let certificate { options.tls = certificate } else { options.secrets = [secret] }
            options.http = try ports.take(usually: 8080 + id)
            options.resp = try ports.take(usually: 6380 + id)
            options.grpc = try ports.take(usually: 9080 + id)
            options.clients = try ports.take(usually: 7200 + id)
            (options.rulesPaths, options.watchesRules) = (paths, watchRules)
            if read == nil { read = try options.readRules() }
            options.rules = read
            options.keyMemory = KeyMemory.standard(nodes: nodes)
            options.wallClock = wallClock
            return options
        }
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
        let data: Data = try JSONSerialization.data(
            withJSONObject: json, options: [.sortedKeys, .withoutEscapingSlashes])
        return String(decoding: data, as: UTF8.self)
    }

    /// Writes a rule for the first request, and returns the file's path.
    private func writeDemoRule(in folder: URL) throws -> String {
        let file = folder.appendingPathComponent("demo.yaml")
        do {
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            try Data("rules: [{name: demo, rate: 5/min}]\n".utf8).write(to: file)
        } catch {
            throw StartFailure(.failed, "cannot write '\(file.path)': set TMPDIR to a folder that you can write to")
        }
        return file.path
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
