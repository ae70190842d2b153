import MillraceLimiterCore

/// An embedded client's requests about keys that have no answer yet. None is sent twice: a grant would count twice.
struct PendingKeyRequests {
    private struct Pending {
        var request: KeyRequest
        var deadline: ClockTime
    }

    private var pending: [UInt64: Pending] = [:]
    private var unsent: [UInt64] = []

    /// The maximum number of requests without an answer.
    static let maximumCount: Int = 4_096
    /// How long a request waits, in nanoseconds: a little longer than at the node.
    private static let timeout: Int64 = 6_000_000_000

    var isEmpty: Bool { pending.isEmpty }

    /// Returns false if there are too many.
    mutating func add(_ request: KeyRequest, number: UInt64, now: ClockTime) -> Bool {
        guard pending.count < PendingKeyRequests.maximumCount else { return false }
        pending[number] = Pending(request: request, deadline: now + PendingKeyRequests.timeout)
        unsent.append(number)
        return true
    }

    mutating func takeUnsent() -> [ClientMessage] {
        unsent.takeAll().map { .keyRequest(number: $0, pending[$0]!.request) }
    }

    /// The request with this number; nil if it was given up or not sent.
    mutating func answered(_ number: UInt64) -> KeyRequest? {
        unsent.contains(number) ? nil : pending.removeValue(forKey: number)?.request
    }

    /// Gives up the requests that are overdue, or with `isDisconnected` all that were sent.
    mutating func giveUp(isDisconnected: Bool = false, now: ClockTime) -> [(number: UInt64, answer: KeyAnswer)] {
        guard !pending.isEmpty else { return [] }
        let waiting: Set<UInt64> = Set(unsent)
        let late: [UInt64] = pending.compactMap {
            $0.value.deadline <= now || isDisconnected && !waiting.contains($0.key) ? $0.key : nil
        }
        for number in late { pending[number] = nil }
        unsent.removeAll { pending[$0] == nil }
        return late.sorted().map { ($0, waiting.contains($0) ? .unavailable("no node can be reached") : .unknown) }
    }
}
