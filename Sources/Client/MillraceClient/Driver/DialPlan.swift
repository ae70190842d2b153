/// Decides which node a client tries next, and how long it waits before that.
///
/// The choice is random, so that clients spread over the nodes. Nodes that have failed come last. The waits grow until
/// a node has *answered* a report. A welcome alone does not reset them: it proves nothing, and each one makes a busy
/// node send all rules.
struct DialPlan {
    /// Attempt `n` after the last answer (from 0) waits a random time of up to `firstPause * 2^n` milliseconds.
    static let firstPause: Int64 = 10
    /// The longest wait before an attempt, in milliseconds.
    static let maximumPause: Int64 = 1_000

    /// The nodes that were tried since the last answer, without repetitions.
    private var tried: [NodeAddress] = []
    private(set) var failures = 0

    /// The node to try now; nil if there is none.
    mutating func next(
        of addresses: [NodeAddress], using generator: inout some RandomNumberGenerator
    ) -> NodeAddress? {
        var candidates = addresses.filter { !tried.contains($0) }
        if candidates.isEmpty {
            // Start a new round, but not with the node that just failed.
            tried = tried.suffix(1)
            candidates = addresses.filter { !tried.contains($0) }
        }
        guard let choice = (candidates.isEmpty ? addresses : candidates).randomElement(using: &generator) else {
            return nil
        }
        if !tried.contains(choice) { tried.append(choice) }
        return choice
    }

    /// The node has proved that it serves this client.
    mutating func answered(by address: NodeAddress) {
        tried = [address]
        failures = 0
    }

    /// The next choice is among all nodes, so that clients that choose again spread evenly.
    ///
    /// The connection was stable, so reset the backoff.
    mutating func chooseAmongAll() {
        tried = []
        failures = 0
    }

    /// Returns how many milliseconds to wait after a failed attempt or a lost connection.
    mutating func pause(using generator: inout some RandomNumberGenerator) -> Int64 {
        // 2^10 times the first pause is more than the longest one.
        let ceiling = min(Self.maximumPause, Self.firstPause << Int64(min(failures, 10)))
        failures += 1
        return Int64.random(in: 0...ceiling, using: &generator)
    }
}
