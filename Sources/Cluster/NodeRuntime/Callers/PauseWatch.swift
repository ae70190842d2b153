import MillraceLimiterCore

/// Remembers that a node has stood still. The calls that it then finds in its sockets are old: their callers have given
/// up, or a proxy has repeated them at another node. Under a meter, they must not count.
struct PauseWatch {
    private var wokeAt: ClockTime?

    /// In nanoseconds. A node ticks far more often, also while it rests.
    static let shortestPause: Int64 = 2_000_000_000
    /// How long a node needs to read what has piled up.
    private static let readingTime: Int64 = 500_000_000

    mutating func resume(after pause: Int64, now: ClockTime) { if pause > Self.shortestPause { wokeAt = now } }

    /// Whether calls that arrive now may have waited through a pause.
    func hasJustWoken(now: ClockTime) -> Bool { wokeAt.map { now - $0 < Self.readingTime } ?? false }
}

extension PendingRequest {
    /// Whether it takes tokens under a meter, and has no idempotency key that outlasts a pause.
    func mayCountTwice(in directory: RuleDirectory) -> Bool {
        guard idempotencyKey?.isAutomatic != false else { return false }
        guard let joint else { return purpose == .take && cost > 0 && !bucket.isShadow && directory.isMetered(bucket) }
        return switch joint.kind {
        case .acquire, .reserve: directory.isMetered(joint.permits.filter { !$0.bucket.isShadow })
        case .charge, .end, .progress, .undo: false
        }
    }
}
