import MillracePeerSecurity
import MillraceRuleFiles

/// The files that a node's options name, as they are when it starts.
struct NodeFiles: Sendable {
    let rules: RuleSet?
    let tokens: TokenFile?
    /// The node's certificate; nil without TLS.
    let tls: TLSIdentity?

    /// Reads and checks all of them.
    init(_ options: NodeOptions) throws(StartFailure) {
        guard !options.watchesRules || !options.rulesPaths.contains(where: TextFile.isPipe) else {
            throw StartFailure(.configuration, "--watch-rules cannot follow a pipe: give --rules a file or a folder")
        }
        do { rules = options.rulesPaths.isEmpty ? nil : try RuleSet(loading: options.rulesPaths) } catch {
            throw StartFailure(.configuration, "--rules: \(error)")
        }
        tokens = try options.tokensFile.map { path throws(StartFailure) in try TokenFile(path: path) }
        tls = try options.tls.map { files throws(StartFailure) in
            do { return try TLSIdentity(files) } catch { throw StartFailure(.configuration, "\(error)") }
        }
    }
}
