import MillraceLimiterCore
import MillraceSlots

/// The callers that wait for an answer about a slot, by the numbers of their requests.
struct SlotCallers {
    private var replies: [UInt64: @Sendable (SlotAnswer) -> Void] = [:]
    private var last: UInt64 = 0

    /// Adds a caller and returns the number of its request.
    mutating func add(_ reply: @escaping @Sendable (SlotAnswer) -> Void) -> UInt64 {
        last += 1
        replies[last] = reply
        return last
    }

    mutating func answer(_ number: UInt64, _ answer: SlotAnswer) { replies.removeValue(forKey: number)?(answer) }

    /// Answers all callers, because the node is stopping.
    mutating func stop() {
        for reply in replies.values { reply(.unavailable(.timeout)) }
        replies = [:]
    }
}
