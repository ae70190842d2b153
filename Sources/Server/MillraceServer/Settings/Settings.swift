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
        "watch-rules", "http-names", "http-idle-timeout", "trusted-proxies", "resp-announce", "sentinel-name",
        "resp-password", "token", "tokens", "redis-script",
        "secret-file", "tls-cert", "tls-key", "tls-ca", "insecure", "key-memory", "outage-refill", "start-timeout",
        "stop-delay", "timescale", "udp", "log-level", "log-format", "decision-log",
    ]
    /// The settings whose values must not appear in messages.
    static let secrets: [String] = ["token", "resp-password"]
    /// What separates the paths of `rules`, besides commas. Unlike a comma, no path has it.
    public static let pathSeparator: String = "\n"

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
        try refuseVariablesOfCommands(environment)
    }

    /// The variables with which the other commands reach a node. Operators export them in the shell that starts one.
    private static let ofCommands = ["MILLRACE_TOKEN", "MILLRACE_TLS_CA", "MILLRACE_URL", "MILLRACE_BINARY"]

    /// Throws if one of those variables may be meant for this node. Ignoring it could leave the node open.
    private func refuseVariablesOfCommands(_ environment: [String: String]) throws(StartFailure) {
        func failure(_ name: String) -> StartFailure {
            StartFailure(
                .configuration,
                "a node does not read MILLRACE_\(name), which is for the other commands: if it is meant for this node, "
                    + "rename it to MILLRACE_SERVE_\(name); otherwise unset it")
        }
        if let token = environment["MILLRACE_TOKEN"], values["token"] == nil,
            values["tokens"] == nil || !token.hasPrefix(AccessToken.secretPrefix)
        {
            throw failure("TOKEN")
        }
        if environment["MILLRACE_TLS_CA"] != nil, values["tls-cert"] != nil, values["tls-ca"] == nil,
            values["secret-file"] == nil
        {
            throw failure("TLS_CA")
        }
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
