import AccessTokens
import Basics
import Discovery
import Foundation
import HTTPFrontend
import NodeRuntime
import PeerSecurity
public import Logging
import RuleFiles
import Yams

/// A node's settings as text. The environment overrides the YAML file, and the command line overrides both.
public struct Settings: Sendable {
    private var values: [String: (value: String, source: String)] = [:]

    /// The names of all settings.
    public static let names = [
        "node", "cluster", "size", "join", "address", "data", "http", "resp", "grpc", "clients", "rules",
        "http-names", "trusted-proxies", "resp-announce", "resp-password",
        "token", "tokens",
        "secret-file", "tls-cert", "tls-key", "tls-ca", "insecure",
        "key-memory", "outage-refill", "timescale", "udp",
        "log-level",
        "decision-log",
    ]
    /// The settings that keep callers out. A template that leaves one of them empty must not open the node.
    private static let guards = ["resp-password", "token", "tokens", "secret-file", "tls-cert", "tls-key", "tls-ca"]
    private static let maximumBytes = 1 << 20

    /// What the operator should know about the settings.
    public private(set) var warnings: [String] = []

    /// Reads the settings of a file, if there is one, then the environment, and then the flags that were given.
    ///
    /// A setting's variable is `MILLRACE_NAME`, or `MILLRACE_SERVE_NAME`, which only a node reads.
    public init(
        configFile: String?, environment: [String: String], flags: [String: String?] = [:]
    ) throws(StartFailure) {
        if let file = configFile ?? environment["MILLRACE_CONFIG"] { try read(file) }
        let own = environment.keys.sorted().filter { $0.hasPrefix("MILLRACE_SERVE_") }
        let shared = environment.keys.sorted().filter { $0.hasPrefix("MILLRACE_") && !own.contains($0) }
        for variable in shared + own where !Settings.ofCommands.contains(variable) && variable != "MILLRACE_CONFIG" {
            let name = variable.trimmingPrefix("MILLRACE_").trimmingPrefix("SERVE_").lowercased()
                .replacing("_", with: "-")
            guard Settings.names.contains(name) else {
                throw StartFailure(
                    .configuration,
                    "the environment variable \(variable) is not known: \(Settings.suggestion(for: name))")
            }
            values[name] = (environment[variable]!, "environment variable \(variable)")
        }
        for case (let name, let value?) in flags {
            precondition(Settings.names.contains(name), "no setting is called \(name)")
            values[name] = (value, "--\(name)")
        }
        readVariablesOfCommands(environment)
    }

    /// The variables with which the other commands reach a node. Operators export them in the shell that starts one.
    private static let ofCommands = ["MILLRACE_TOKEN", "MILLRACE_TLS_CA"]

    /// Takes these variables as deprecated names of `token` and `tls-ca`, unless they are meant for the other commands.
    private mutating func readVariablesOfCommands(_ environment: [String: String]) {
        // A token of a token file would lose its scopes, and work after it was revoked. But a node that has no other
        // way to check its callers must not end up open.
        if let token = environment["MILLRACE_TOKEN"],
            !token.hasPrefix(AccessToken.secretPrefix) || values["tokens"] == nil && values["token"] == nil
        {
            takeDeprecated("token", token, from: "MILLRACE_TOKEN")
        }
        if let file = environment["MILLRACE_TLS_CA"], values["tls-cert"] != nil, values["secret-file"] == nil {
            takeDeprecated("tls-ca", file, from: "MILLRACE_TLS_CA")
        }
    }

    private mutating func takeDeprecated(_ name: String, _ value: String, from variable: String) {
        let own = variable.replacing("MILLRACE_", with: "MILLRACE_SERVE_")
        // Like every variable, it overrides only the file.
        if let source = values[name]?.source, source == "--\(name)" || source.hasSuffix(own) { return }
        values[name] = (value, "environment variable \(variable)")
        warnings.append(
            "--\(name) comes from \(variable), which is meant for the other commands: set \(own) instead, or unset it")
    }

    private mutating func read(_ file: String) throws(StartFailure) {
        guard let data = FileManager.default.contents(atPath: file) else {
            throw StartFailure(
                .configuration, "cannot read the configuration file '\(file)': check the path given with --config")
        }
        guard data.count <= Settings.maximumBytes, let text = String(data: data, encoding: .utf8) else {
            throw StartFailure(.configuration, "\(file): a configuration file is UTF-8 text of at most 1 MiB")
        }
        let root: Yams.Node?
        do { root = try Yams.compose(yaml: text) } catch {
            throw StartFailure(.configuration, "\(file) is not YAML: \(error)")
        }
        guard let root else { return }
        guard let mapping = root.mapping else {
            throw StartFailure(.configuration, "\(file):1: write one 'name: value' a line")
        }
        var seen: Set<String> = []
        for (key, value) in mapping {
            let name = key.string ?? ""
            let place = "\(file):\(key.mark?.line ?? 1)"
            guard Settings.names.contains(name) else {
                throw StartFailure(
                    .configuration, "\(place): '\(name)' is not a setting: \(Settings.suggestion(for: name))")
            }
            guard seen.insert(name).inserted else {
                throw StartFailure(.configuration, "\(place): '\(name)' is set twice: keep one")
            }
            guard let scalar = value.scalar?.string else {
                throw StartFailure(.configuration, "\(place): '\(name)' takes one value")
            }
            if value.null == nil {
                values[name] = (scalar, place)
            } else if Settings.guards.contains(name) {
                throw StartFailure(
                    .configuration, "\(place): '\(name)' has no value: give it one, or remove the line to do without")
            }
        }
    }

    private static func suggestion(for name: String) -> String { "the settings are \(names.joined(separator: ", "))" }

    private func flag(_ name: String) throws(StartFailure) -> Bool {
        guard let (text, source) = values[name] else { return false }
        guard let value = Bool(text) else {
            throw StartFailure(.configuration, "\(source): write true or false, not '\(text)'")
        }
        return value
    }

    private func required(_ name: String, _ remedy: String) throws(StartFailure) -> String {
        guard let value = values[name]?.value, !value.isEmpty else {
            throw StartFailure(.configuration, "--\(name) is missing: \(remedy)")
        }
        return value
    }

    private func number<Number: FixedWidthInteger>(_ name: String, _ text: String) throws(StartFailure) -> Number {
        guard let number = Number(text) else {
            throw StartFailure(
                .configuration, "\(values[name]?.source ?? name): '\(text)' is not a valid number for \(name)")
        }
        return number
    }

    public func logLevel() throws(StartFailure) -> Logger.Level {
        guard let text = values["log-level"]?.value else { return .info }
        guard let level = Logger.Level(rawValue: text) else {
            throw StartFailure(
                .configuration,
                "'\(text)' is not a log level: use \(Logger.Level.allCases.map(\.rawValue).joined(separator: ", "))")
        }
        return level
    }

    private func outageRefill() throws(StartFailure) -> OutageRefill {
        guard let (text, source) = values["outage-refill"] else { return .always }
        guard let refill = OutageRefill(rawValue: text) else {
            throw StartFailure(.configuration, "\(source): write always, same-boot or never, not '\(text)'")
        }
        return refill
    }

    private func httpNames() throws(StartFailure) -> [String] {
        guard let (text, source) = values["http-names"] else { return [] }
        let names = text.split { $0 == "," || $0 == " " }.map(String.init)
        for name in names where !name.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-._".contains($0)) }) {
            throw StartFailure(
                .configuration,
                "\(source): '\(name)' is not a DNS name: write it without a port or a wildcard, such as limits.example.com"
            )
        }
        return names
    }

    private func tlsFiles() throws(StartFailure) -> TLSFiles? {
        guard values["tls-cert"] != nil || values["tls-key"] != nil || values["tls-ca"] != nil else { return nil }
        return TLSFiles(
            certificate: try required("tls-cert", "name the file with the node's certificate"),
            key: try required("tls-key", "name the file with the certificate's private key"),
            authority: values["tls-ca"]?.value)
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
                    "--cluster lists the members of a new cluster, and --join names one of an existing cluster: keep one of them"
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
        return try Member.parse(list: text)
    }

    /// Whether a value of `--cluster` maps node numbers to addresses. A path may also contain '='.
    private func isNumbered(_ text: String) -> Bool {
        text.contains("=") && !text.hasPrefix("file:") && !text.hasPrefix("srv:")
    }

    /// Where to look for nodes whose addresses are not in the settings.
    private func source() throws(StartFailure) -> NodeSource? {
        guard let value = values["join"] ?? (values["size"] == nil ? nil : values["cluster"]) else { return nil }
        do { return try NodeSource(parsing: value.value) } catch {
            throw StartFailure(.configuration, "\(value.source): \(error)")
        }
    }

    public func nodeOptions() throws(StartFailure) -> NodeOptions {
        let node: UInt32 = try number(
            "node", try required("node", "give this node its number in the cluster, such as --node 1"))
        var options = try NodeOptions(
            node: node, members: try members(),
            address: try values["address"].map { value throws(StartFailure) in try Address(value.value) },
            dataFolder: try required("data", "name the folder for this node's log"))
        options.source = try source()
        options.size = try values["size"].map { value throws(StartFailure) in try number("size", value.value) }
        if let text = values["http"]?.value { options.http = try Address(text) }
        options.httpNames = try httpNames()
        if let text = values["resp"]?.value { options.resp = try Address(text) }
        if let text = values["resp-announce"]?.value { options.respAnnounce = try Address(text) }
        if let (text, source) = values["trusted-proxies"] {
            do { options.trustedProxies = try TrustedProxies(parsing: text) } catch {
                throw StartFailure(.configuration, "\(source): \(error)")
            }
        }
        if let text = values["grpc"]?.value { options.grpc = try Address(text) }
        if let text = values["clients"]?.value { options.clients = try Address(text) }
        options.rulesFile = values["rules"]?.value
        options.respPassword = values["resp-password"]?.value
        options.token = values["token"]?.value
        options.tls = try tlsFiles()
        if let file = values["secret-file"]?.value { options.secrets = try readSecrets(file) }
        options.tokensFile = values["tokens"]?.value
        if let (text, source) = values["key-memory"] {
            options.keyMemory = try KeyMemory.bytes(text, available: AvailableMemory.bytes, source: source)
        }
        options.outageRefill = try outageRefill()
        options.usesDatagrams = try flag("udp")
        if let text = values["timescale"]?.value { options.timescale = try number("timescale", text) }
        options.decisionLog = values["decision-log"]?.value
        options.isInsecure = try flag("insecure")
        for name in ["token", "resp-password"] {
            guard let (text, source) = values[name], text.isEmpty else { continue }
            throw StartFailure(.configuration, "\(source): '\(name)' is empty: give it a value, or remove it")
        }
        try options.validate()
        return options
    }
}
