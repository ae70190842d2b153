import MillraceOwners

/// How many connections of each kind a node accepts at a time, so that the node never runs out of file descriptors.
struct ConnectionLimits: Equatable, Sendable {
    /// The maximum number of Redis and HTTP clients together.
    var applications = 10_000
    /// The maximum number of refused Redis and HTTP clients that have not closed their connections yet.
    var refusals = 256
    /// The maximum number of embedded clients.
    var clients = Lender.maximumClients
    /// The maximum number of connections that have not identified themselves yet, at the port for nodes and at the port
    /// for embedded clients.
    var handshakes = 256

    /// The number of descriptors for everything else: the log, the other nodes, event loops, listeners and name
    /// look-ups.
    static let reservedFiles = 128
    /// The minimum number of descriptors. With fewer, a node does not start.
    static let minimumFiles = 160

    /// The limits of a node that may have `files` descriptors. Each kind has a share of its own, so that none can take
    /// the descriptors of another.
    init(files: Int) {
        let available = max(0, files - Self.reservedFiles)
        applications = min(applications, max(1, available * 13 / 20))
        refusals = min(refusals, max(1, available / 20))
        clients = min(clients, max(1, available / 5))
        handshakes = min(handshakes, max(1, available / 20))
    }
}
