public import Logging
import MillraceBasics
import MillraceDiscovery
import MillraceHTTPFrontend
import MillraceNodeRuntime
import MillracePeerSecurity
import MillraceRESPFrontend

/// Turns the settings into a node's options.
extension Settings {
    /// Everything that a node's process needs from the settings.
    public struct Start: Sendable {
        public var options: NodeOptions
        public var logLevel: Logger.Level
        public var logFormat: LogFormat
        /// What the operator should know.
        public var warnings: [String]
    }

    /// Enough for the 30 s for which Kubernetes' name server keeps an old answer.
    static let standardStartTimeout: Duration = .seconds(30)

    /// Checks all settings.
    public func start() throws(StartFailure) -> Start {
        let levels: String = Logger.Level.allCases.map(\.rawValue).joined(separator: ", ")
        let level: Logger.Level? = try value("log-level", shape: "one of \(levels)") {
            .init(rawValue: $0.lowercased())
        }
        let format: LogFormat? = try value("log-format", shape: "text or json") { .init(rawValue: $0.lowercased()) }
        var start = Start(
            options: try nodeOptions(), logLevel: level ?? .info, logFormat: format ?? .text, warnings: [])
        if ListeningAddresses(start.options).all.count == 1 {
            start.warnings.append(
                "no application can reach this node: open a port with --http, --resp, --grpc or --clients")
        }
        return start
    }

    func nodeOptions() throws(StartFailure) -> NodeOptions {
        do throws(StartFailure) {
            var options: NodeOptions = try clusterOptions()
            try readPorts(into: &options)
            try readAccess(into: &options)
            try readBehaviour(into: &options)
            try options.validate()
            return options
        } catch {
            throw withSources(error)
        }
    }

    // MARK: The cluster

    private func clusterOptions() throws(StartFailure) -> NodeOptions {
        guard let node: UInt32 = try number("node") else {
            throw StartFailure(
                .configuration, "--node is missing: give this node its number in the cluster, such as --node 1")
        }
        var options = try NodeOptions(
            node: node, members: try members(), address: try address("address"),
            dataFolder: try required("data", "name the folder for this node's log"))
        options.size = try number("size")
        // Where to look for nodes whose addresses are not in the settings.
        options.source = try value(options.size == nil ? "join" : "cluster") { try NodeSource(parsing: $0) }
        options.listen = try address("listen")
        return options
    }

    /// The members that `--cluster` numbers; none if it only says where nodes are, or if the node joins a cluster.
    private func members() throws(StartFailure) -> [Member] {
        guard values["join"] == nil else {
            guard values["size"] == nil else {
                throw StartFailure(
                    .configuration, "--size belongs to --cluster, for a new cluster: omit it for a node that joins one")
            }
            guard values["cluster"] == nil else {
                throw StartFailure(
                    .configuration,
                    "--cluster lists the members of a new cluster, and --join names one of an existing cluster: "
                        + "keep one of them"
                )
            }
            return []
        }
        let text = try required(
            "cluster",
            "list all members of a new cluster, such as 1=127.0.0.1:7101,2=127.0.0.1:7102,3=127.0.0.1:7103; to add "
                + "this node to an existing one, name one of its members with --join")
        if values["size"] != nil {
            guard !isNumbered(text) else {
                throw StartFailure(.configuration, "--cluster numbers the members already: omit --size")
            }
            return []
        }
        guard isNumbered(text) else {
            throw StartFailure(
                .configuration,
                "--cluster '\(text)' does not say which nodes form the cluster: write each as NUMBER=HOST:PORT, or add "
                    + "--size 3 for the nodes 1, 2 and 3")
        }
        return try value("cluster") { try Member.parse(list: $0) } ?? []
    }

    /// Whether a value of `--cluster` maps node numbers to addresses. A path may also contain '='.
    private func isNumbered(_ text: String) -> Bool {
        text.contains("=") && !text.hasPrefix("file:") && !text.hasPrefix("srv:")
    }

    // MARK: Applications

    private func readPorts(into options: inout NodeOptions) throws(StartFailure) {
        options.http = try value("http", httpAddress)
        options.httpNames = try value("http-names", Settings.httpNames) ?? []
        options.httpIdleTimeout = try duration("http-idle-timeout") ?? options.httpIdleTimeout
        options.trustedProxies = try value("trusted-proxies") { try TrustedProxies(parsing: $0) } ?? .loopback
        options.resp = try address("resp")
        options.respAnnounce = try address("resp-announce")
        options.sentinelName = try value("sentinel-name", shape: "up to 128 letters, digits, '.', '_' and '-'") {
            (1...128).contains($0.utf8.count) && NodeFacts.isPlain($0) ? $0 : nil
        }
        options.redisScripts = try value("redis-script") { try KnownScripts(adding: $0) } ?? .standard
        options.grpc = try address("grpc")
        options.clients = try address("clients")
    }

    /// Reads `HOST:PORT`, or the same as a URL, which is how the other commands take it.
    private func httpAddress(_ text: String) throws(StartFailure) -> Address {
        let scheme: String = values["tls-cert"] == nil ? "http://" : "https://"
        let rest: Substring = text.trimmingPrefix(scheme)
        guard !rest.contains("://") else {
            throw StartFailure(.configuration, "write HOST:PORT and not '\(text)': only --tls-cert turns TLS on or off")
        }
        return try Address(String(rest.hasSuffix("/") ? rest.dropLast() : rest))
    }

    private static func httpNames(_ text: String) throws(StartFailure) -> [String] {
        let names: [String] = text.split { $0 == "," || $0.isWhitespace }.map(String.init)
        for name in names where !name.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-._".contains($0)) }) {
            throw StartFailure(
                .configuration,
                "'\(name)' is not a DNS name: write it without a port or a wildcard, such as limits.example.com")
        }
        return names
    }

    private func readAccess(into options: inout NodeOptions) throws(StartFailure) {
        for name in Settings.secrets {
            guard let (text, source) = values[name], text.isEmpty else { continue }
            throw StartFailure(.configuration, "\(source): '\(name)' is empty: give it a value, or remove it")
        }
        options.respPassword = values["resp-password"]?.value
        options.token = values["token"]?.value
        options.tokensFile = values["tokens"]?.value
        options.tls = try tlsFiles()
        options.secrets = try value("secret-file", readSecrets) ?? []
        options.isInsecure = try flag("insecure")
    }

    private func tlsFiles() throws(StartFailure) -> TLSFiles? {
        guard values["tls-cert"] != nil || values["tls-key"] != nil || values["tls-ca"] != nil else { return nil }
        return TLSFiles(
            certificate: try required("tls-cert", "name the file with the node's certificate"),
            key: try required("tls-key", "name the file with the certificate's private key"),
            authority: values["tls-ca"]?.value)
    }

    // MARK: The rest

    private func readBehaviour(into options: inout NodeOptions) throws(StartFailure) {
        options.rulesPaths = paths("rules")
        options.watchesRules = try flag("watch-rules")
        if let (text, source) = values["key-memory"] {
            options.keyMemory = try KeyMemory.bytes(text, available: AvailableMemory.bytes, source: source)
        }
        options.outageRefill =
            try value("outage-refill", shape: "always, same-boot or never") { OutageRefill(rawValue: $0.lowercased()) }
            ?? .always
        options.startTimeout = try duration("start-timeout") ?? Settings.standardStartTimeout
        options.stopDelay = try duration("stop-delay")
        options.usesDatagrams = try flag("udp")
        options.timescale = try number("timescale") ?? options.timescale
        options.decisionLog = values["decision-log"]?.value
    }
}
