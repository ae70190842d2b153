import ArgumentParser
import MillracePeerSecurity

/// `millrace secret`: the secret that the nodes of a cluster share.
struct SecretCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "secret", abstract: "Make the secret that the nodes of a cluster share.", subcommands: [New.self])

    /// `millrace secret new`.
    struct New: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Print a new secret.",
            discussion: """
                Write it to a file that only the node can read, and give all nodes the same file:

                  (umask 077; millrace secret new > cluster.secret)
                  millrace serve --secret-file cluster.secret …
                """)

        func run() { print(ClusterSecret.random().line) }
    }
}
