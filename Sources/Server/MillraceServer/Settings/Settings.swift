import Foundation
import MillraceAccessTokens
package import MillraceRuleFiles

/// A node's settings as text. The environment overrides the YAML file, and the command line overrides both.
public struct Settings: Sendable {
    /// The value of a setting, and where it comes from: a flag, a variable, or a line of a file.
    typealias Entry = (value: String, source: String)

    var values: [String: Entry] = [:]

    /// The names of all settings.
    public static let names: [String] = [
        "node", "cluster", "size", "join", "address", "listen", "data", "http", "resp", "grpc", "clients", "rules",
        "watch-rules", "http-names", "trusted-proxies", "resp-announce", "sentinel-name", "resp-password", "token",
        "tokens", "redis-script",
        "secret-file", "tls-cert", "tls-key", "tls-ca", "insecure", "key-memory", "outage-refill", "start-timeout",
        "stop-delay", "timescale", "udp", "log-level", "decision-log",
    ]
    /// The settings whose values must not appear in messages.
    static let secrets: [String] = ["token", "resp-password"]
    /// What separates the paths of `rules`, besides commas. Unlike a comma, no path has it.
    public static let pathSeparator: String = "\n"

    /// What the operator should know about the settings.
    public private(set) var warnings: [String] = []

    /// Reads the settings of a file, if there is one, then the environment, and then the flags that were given.
    ///
    /// A setting's variable is `MILLRACE_NAME`, or `MILLRACE_SERVE_NAME`, which only a node reads.
    public init(
        configFile: String?, environment: [String: String], flags: [String: String?] = [:]
    ) throws(StartFailure) {
        var file: TextFile?
        do {
            file = try (configFile ?? environment["MILLRACE_CONFIG"]).map { path throws(RuleFileError) in
                try TextFile(reading: path, maximumBytes: SettingsFile.maximumBytes)
            }
        } catch {
            let source: String = configFile == nil ? "environment variable MILLRACE_CONFIG" : "--config"
            throw StartFailure(.configuration, "\(source): \(error)")
        }
        try self.init(file: file, environment: environment, flags: flags)
    }

    private init(file: TextFile?, environment: [String: String], flags: [String: String?]) throws(StartFailure) {
        if let file { values = try SettingsFile.entries(of: file) }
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
    private static let ofCommands = ["MILLRACE_TOKEN", "MILLRACE_TLS_CA", "MILLRACE_URL"]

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

    /// What to write instead of an unknown name.
    static func suggestion(for name: String) -> String {
        let near: String? = NearestName.near(name, among: names, limit: 1).first
        return near.map { "did you mean '\($0)'?" } ?? "the settings are \(names.joined(separator: ", "))"
    }

    // MARK: Checking

    /// Checks a configuration file, and the files that it names, as a node does before it opens its folder and its
    /// ports. Returns the warnings.
    package static func check(
        _ file: TextFile, environment: [String: String] = ProcessInfo.processInfo.environment
    ) throws(StartFailure) -> [String] {
        let settings = try Settings(file: file, environment: environment, flags: [:])
        let start: Start = try settings.start()
        do {
            return try start.warnings + (NodeFiles(start.options).rules?.warnings.map(\.description) ?? [])
        } catch {
            throw settings.withSources(error)
        }
    }

    /// Adds where the settings come from that a failure names, by their flags or by their quoted values.
    public func withSources(_ failure: StartFailure) -> StartFailure {
        let text: String = failure.description
        let words: Set<Substring> = Set(text.split { !$0.isLetter && $0 != "-" })
        let notes: [String] = Settings.names.compactMap { name in
            guard let (value, source) = values[name], source != "--\(name)", !text.contains(source + ":") else {
                return nil
            }
            let isQuoted: Bool = !Settings.secrets.contains(name) && text.contains("'\(value)'")
            return words.contains("--\(name)") || isQuoted ? "--\(name) comes from \(source)" : nil
        }
        return notes.isEmpty ? failure : StartFailure(failure.code, "\(text) (\(notes.joined(separator: "; ")))")
    }
}
