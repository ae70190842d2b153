import ArgumentParser
import Foundation
import Logging
import MillraceBasics
import MillraceCommandLineSupport
import MillraceLimiterCore
import MillracePeerSecurity
import MillraceRuleFiles
import MillraceServer
import NIOCore
import NIOPosix
import ServiceLifecycle

/// `millrace dev`: a whole cluster in one process, to try things out.
struct Dev: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run a whole cluster in this process, with data in a temporary folder.",
        discussion: """
            Node i answers Redis clients on port 6380+i, HTTP on 8080+i, Envoy (gRPC) on 9080+i and embedded clients on \
            7200+i, all on 127.0.0.1; the nodes talk to each other on 7100+i. Ctrl-C stops it cleanly and removes the data.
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
            "Pretend that it is this date or time, and let 'millrace clock skip' move it forward.",
            valueName: "2027-01-10"),
        transform: { try PretendedTime($0) })
    var date: PretendedTime?

    @Flag(help: "Encrypt everything with TLS, with certificates for this run only.")
    var tls = false

    @Option(help: "How much to log: trace, debug, info, notice, warning, error or critical.")
    var logLevel: Logger.Level = .warning

    @Option(
        help: ArgumentHelp(
            "Add this to all ports, if one of them is taken. With 10, HTTP is on 8091 to 8093.", valueName: "number"))
    var portOffset: Int = 0

    /// The offsets that keep the ports of five nodes, 6381 to 9085, between 1 and 65535.
    private static let portOffsets: ClosedRange<Int> = -6_380...56_450

    func validate() throws {
        guard [1, 3, 5].contains(nodes) else {
            throw ValidationError("--nodes \(nodes): a cluster has 1, 3 or 5 nodes (a majority must be able to agree)")
        }
        guard Dev.portOffsets.contains(portOffset) else {
            throw ValidationError(
                "--port-offset \(portOffset): ports go from 1 to 65535, so use \(Dev.portOffsets.lowerBound) to "
                    + "\(Dev.portOffsets.upperBound)")
        }
    }

    func run() async throws {
        try await withExitCodes {
            setUpLogging(logLevel)
            let data = FileManager.default.temporaryDirectory.appendingPathComponent("millrace-dev-\(getpid())")
            defer { try? FileManager.default.removeItem(at: data) }
            let members = (1...nodes).map {
                Member(id: UInt32($0), address: Address(host: "127.0.0.1", port: 7100 + portOffset + $0))
            }
            let secret = ClusterSecret.random()
            let certificate = try tls ? ThrowawayFiles(in: data).files : nil
            let rules: [String] = try self.rules.isEmpty && !watchRules ? [writeDemoRule(in: data)] : self.rules
            let wallClock: WallClock = date.map { WallClock(startingAt: $0.ns) } ?? .ofMachine
            let all = try members.map { member in
                var options = try NodeOptions(
                    node: member.id, members: members, dataFolder: data.appendingPathComponent("\(member.id)").path)
                if let certificate { options.tls = certificate } else { options.secrets = [secret] }
                options.resp = Address(host: "127.0.0.1", port: 6380 + portOffset + Int(member.id))
                options.http = Address(host: "127.0.0.1", port: 8080 + portOffset + Int(member.id))
                options.grpc = Address(host: "127.0.0.1", port: 9080 + portOffset + Int(member.id))
                options.clients = Address(host: "127.0.0.1", port: 7200 + portOffset + Int(member.id))
                // A node with the files is ready only when it knows their rules. But a pipe can be read only once.
                if member.id == 1 || !rules.contains(where: TextFile.isPipe) {
                    (options.rulesPaths, options.watchesRules) = (rules, watchRules)
                }
                options.keyMemory = KeyMemory.standard(nodes: nodes)
                options.wallClock = wallClock
                return options
            }
            try await checkPorts(
                all.flatMap { [$0.address, $0.http, $0.resp, $0.grpc, $0.clients].compactMap(\.self) })
            try await NodeProcess(nodes: all, endsWithTerminal: true) { say(welcome(all)) }.run()
        }
    }

    /// Throws if a port cannot be opened. A node's own error would advise an option that only `serve` has.
    func checkPorts(_ addresses: [Address]) async throws(StartFailure) {
        for address in addresses {
            do {
                let listener: any Channel = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                    .serverChannelOption(ChannelOptions.socketOption(.so_reuseaddr), value: 1)
                    .bind(host: address.host, port: address.port).get()
                try await listener.close().get()
            } catch {
                let isTaken: Bool = (error as? IOError)?.errnoCode == EADDRINUSE
                let other: Int = isTaken && Dev.portOffsets.contains(portOffset + 10) ? portOffset + 10 : 0
                throw StartFailure(
                    .temporary,
                    "cannot listen on \(address): "
                        + (isTaken ? "another process listens there: stop it, or " : "\(error): ")
                        + "move all ports, for example with --port-offset=\(other)")
            }
        }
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
    private func firstRequest(for paths: [String]) -> String {
        // The node has emptied a pipe already.
        let files: [String] = paths.filter { !TextFile.isPipe($0) }
        guard let rule = (try? RuleSet(loading: files))?.rules.first(where: { $0.tries == nil }) else {
            return "/v1/rules"
        }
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

              \(curl)127.0.0.1:\(http[0])\(firstRequest(for: nodes[0].rulesPaths))
              \(redis) -p \(resp[0]) CL.THROTTLE user:1 15 30 60      # needs no rule: 16 at once, then 30 a minute

            Add a rule of your own, and look at the cluster:

              echo 'rules: [{name: api, rate: 100/s}]' | \(variable)\(command) rules apply -f - --http \(scheme)127.0.0.1:\(http[0])
              \(variable)\(command) status --http \(scheme)127.0.0.1:\(http[0])

            Ctrl-C stops it.
            """
    }
}
