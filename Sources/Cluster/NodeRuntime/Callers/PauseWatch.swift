import MillraceHolders
import MillraceLimiterCore

/// Remembers that a node has stood still. The calls that it then finds in its sockets are old: their callers have given
/// up, or a proxy has repeated them at another node. Under a meter, they must not count. Nor must any call whose caller
/// has hung up.
struct PauseWatch {
    private var wokeAt: ClockTime?
    /// The same after a pause through which only some callers have given up.
    private var stalledAt: ClockTime?

    /// In nanoseconds. A node ticks far more often, also while it rests.
    static let shortestPause: Int64 = 2_000_000_000
    private static let shortestStall: Int64 = 250_000_000
    /// How long a node needs to read what has piled up.
    private static let readingTime: Int64 = 500_000_000

    mutating func resume(after pause: Int64, now: ClockTime) {
        guard pause > Self.shortestStall else { return }
        stalledAt = now
        if pause > Self.shortestPause { wokeAt = now }
    }

    /// Whether calls that arrive now may have waited through a pause of any length.
    func hasJustStalled(now: ClockTime) -> Bool { stalledAt.map { now - $0 < Self.readingTime } ?? false }

    /// Whether such a call must not count.
    func isTooOld(_ request: PendingRequest, in directory: RuleDirectory, now: ClockTime) -> Bool {
        request.isAbandoned
            || wokeAt.map { now - $0 < Self.readingTime } == true && request.mayCountTwice(in: directory)
    }
}

extension PendingRequest {
    /// Whether it asks for tokens, and its caller has hung up.
    var isAbandoned: Bool { hangUp?.hasHappened == true && mayBeShed }

    /// Whether it takes tokens under a meter, and has no idempotency key that outlasts a pause.
    fileprivate func mayCountTwice(in directory: RuleDirectory) -> Bool {
        guard idempotencyKey?.isAutomatic != false else { return false }
        guard let joint else { return purpose == .take && cost > 0 && !bucket.isShadow && directory.isMetered(bucket) }
        return switch joint.kind {
        case .acquire, .reserve: directory.isMetered(joint.permits.filter { !$0.bucket.isShadow })
        case .charge, .end, .progress, .renew, .undo: false
        }
    }
}
