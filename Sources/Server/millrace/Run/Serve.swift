import ArgumentParser
import Foundation
import Logging
import MillraceCommandLineSupport
import MillraceServer

/// `millrace serve`: one node of a cluster.
struct Serve: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run one node of a cluster.",
        discussion: """
            Start the same command on each machine with its own --node and --data. Flags may also come from a YAML file \
            (--config, with the flags' names as keys) and from the environment (MILLRACE_NODE, MILLRACE_CLUSTER, …); the \
            command line wins, then the environment. SIGTERM stops the node cleanly: it hands its ranges over first. \
            SIGHUP reloads its certificate, its tokens and an edited rules file.
            """)

    @Option(help: "This node's number in the cluster.")
    var node: UInt32?

    @Option(
        help: ArgumentHelp(
            "The members of a new cluster, and where they listen for each other. With --size, only where they are.",
            valueName: "1=host:port,…|host:port,…|srv:name|file:path"))
    var cluster: String?

    @Option(
        help: ArgumentHelp(
            "How many nodes form a new cluster, if --cluster does not number them: 3 for the nodes 1, 2 and 3.",
            valueName: "count"))
    var size: UInt32?

    @Option(
        help: ArgumentHelp(
            "Instead of --cluster: where to find a cluster that this node was added to.",
            valueName: "host:port,…|srv:name|file:path"))
    var join: String?

    @Option(
        help: ArgumentHelp(
            "Where the other nodes reach this one; by default its place in --cluster.", valueName: "host:port"))
    var address: String?

    @Option(
        help: ArgumentHelp(
            "Where to listen for the other nodes, if not at the address where they reach this one.",
            valueName: "host:port"))
    var listen: String?

    @Option(help: ArgumentHelp("The folder for this node's log. No other node may use it.", valueName: "dir"))
    var data: String?

    @Option(help: ArgumentHelp("Where to answer HTTP.", valueName: "host:port"))
    var http: String?

    @Option(help: ArgumentHelp("The DNS names under which the page may be opened.", valueName: "name,…"))
    var httpNames: String?

    @Option(help: ArgumentHelp("How long an idle HTTP connection stays open; by default 620s.", valueName: "time"))
    var httpIdleTimeout: String?

    @Option(
        help: ArgumentHelp(
            "Proxies in front of the one that asks, which are no visitors; by default loopback.",
            valueName: "cidr,…|none"))
    var trustedProxies: String?

    @Option(help: ArgumentHelp("Where to answer Redis clients.", valueName: "host:port"))
    var resp: String?

    @Option(
        help: ArgumentHelp(
            "Where Redis clients reach this node, as Sentinel answers say; by default --resp.", valueName: "host:port"))
    var respAnnounce: String?

    @Option(help: ArgumentHelp("A name for Sentinel clients, besides 'millrace'.", valueName: "name"))
    var sentinelName: String?

    @Option(
        help: ArgumentHelp(
            "Treat another script as the known one of this name; can be repeated.", valueName: "digest=name"))
    var redisScript: [String] = []

    @Option(help: ArgumentHelp("Where to answer Envoy, as its rate limit service.", valueName: "host:port"))
    var grpc: String?

    @Option(help: ArgumentHelp("Where embedded clients connect.", valueName: "host:port"))
    var clients: String?

    @Option(
        help: ArgumentHelp(
            "Rules to apply if the cluster has none, or they were edited. Repeat it for several.",
            valueName: "file|folder"))
    var rules: [String] = []

    @Flag(help: "Apply --rules at each start, and whenever they change.")
    var watchRules: Bool = false

    @Option(help: ArgumentHelp("A YAML file with any of these settings.", valueName: "file"))
    var config: String?

    @Option(help: ArgumentHelp("The password that Redis clients must send with AUTH.", valueName: "password"))
    var respPassword: String?

    @Option(
        help: ArgumentHelp(
            "A token that all HTTP, gRPC and embedded clients share. It cannot change rules.", valueName: "token"))
    var token: String?

    @Option(help: ArgumentHelp("The secret that all nodes share; 'millrace secret new' makes one.", valueName: "file"))
    var secretFile: String?

    @Option(
        name: [.customLong("tokens"), .customLong("tokens-file")],
        help: ArgumentHelp(
            "The tokens that callers may use, and what each may do; 'millrace token new' makes them.", valueName: "file"
        ))
    var tokens: String?

    @Option(help: ArgumentHelp("The node's certificate, PEM: all front ends then speak TLS.", valueName: "file"))
    var tlsCert: String?

    @Option(help: ArgumentHelp("The certificate's private key, PEM.", valueName: "file"))
    var tlsKey: String?

    @Option(
        help: ArgumentHelp(
            "The authority that issued the certificates with which nodes authenticate, PEM.",
            valueName: "file"))
    var tlsCa: String?

    @Flag(help: "Allow non-loopback addresses without encryption.")
    var insecure = false

    @Option(
        help: ArgumentHelp(
            "The memory for live keys, such as 512MiB, 4GiB or 25%. By default half of the machine's or container's.",
            valueName: "size"))
    var keyMemory: String?

    @Option(
        help: ArgumentHelp(
            "Whether buckets refill while the cluster is down. The default, always, trusts wall clocks after a reboot.",
            valueName: "always|same-boot|never"))
    var outageRefill: String?

    @Option(
        help: ArgumentHelp(
            "How long to wait at the start for a name that does not resolve or a port in use; by default 30s.",
            valueName: "time"))
    var startTimeout: String?

    @Option(
        help: ArgumentHelp(
            "How long to go on answering after SIGTERM, while not ready. By default 2s if health checks come, else 0s.",
            valueName: "time"))
    var stopDelay: String?

    @Option(help: ArgumentHelp("Scales all timeouts and intervals, in percent.", valueName: "percent"))
    var timescale: Int64?

    @Flag(
        help: ArgumentHelp(
            "Send short messages between owners and holders as datagrams. Set it for all nodes, or for none."))
    var udp = false

    @Option(help: "How much to log: trace, debug, info, notice, warning, error or critical.")
    var logLevel: String?

    @Option(help: "How to log: text, or json for one object on each line.")
    var logFormat: String?

    @Option(help: ArgumentHelp("Log every admission to this file (for tests).", valueName: "file", visibility: .hidden))
    var decisionLog: String?

    private var flags: [String: String?] {
        [
            "node": node.map(String.init),
            "cluster": cluster,
            "size": size.map(String.init),
            "join": join,
            "address": address,
            "listen": listen,
            "data": data,
            "http": http,
            "http-names": httpNames,
            "http-idle-timeout": httpIdleTimeout,
            "trusted-proxies": trustedProxies,
            "resp": resp,
            "resp-announce": respAnnounce, "sentinel-name": sentinelName,
            "redis-script": redisScript.isEmpty ? nil : redisScript.joined(separator: ","),
            "grpc": grpc,
            "clients": clients,
            "rules": rules.isEmpty ? nil : rules.joined(separator: Settings.pathSeparator),
            "watch-rules": watchRules ? "true" : nil,
            "resp-password": respPassword,
            "token": token,
            "secret-file": secretFile,
            "tokens": tokens,
            "tls-cert": tlsCert,
            "tls-key": tlsKey,
            "tls-ca": tlsCa,
            "insecure": insecure ? "true" : nil,
            "key-memory": keyMemory,
            "outage-refill": outageRefill,
            "start-timeout": startTimeout,
            "stop-delay": stopDelay,
            "timescale": timescale.map(String.init),
            "udp": udp ? "true" : nil,
            "log-level": logLevel,
            "log-format": logFormat,
            "decision-log": decisionLog,
        ]
    }

    func run() async throws {
        try await withExitCodes {
            let settings = try Settings(
                configFile: config, environment: ProcessInfo.processInfo.environment, flags: flags)
            let start: Settings.Start = try settings.start()
            setUpLogging(start.logLevel, format: start.logFormat)
            for warning in start.warnings { Logger(label: "millrace").warning("\(warning)") }
            let process = NodeProcess(nodes: [start.options], logFormat: start.logFormat) { ServiceManager.noteReady() }
            do { try await process.run() } catch let failure as StartFailure {
                throw process.report(settings.withSources(failure))
            }
        }
    }
}
