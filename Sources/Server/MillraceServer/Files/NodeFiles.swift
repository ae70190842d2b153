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
        rules = try options.readRules()
        tokens = try options.tokensFile.map { path throws(StartFailure) in try TokenFile(path: path) }
        tls = try options.tls.map { files throws(StartFailure) in
            do { return try TLSIdentity(files) } catch { throw StartFailure(.configuration, "\(error)") }
        }
    }
}
