/// The callers that wait for an answer of the runtime, by the numbers of their requests.
struct Callers<Answer> {
    private var replies: [UInt64: @Sendable (Answer) -> Void] = [:]
    private var last: UInt64 = 0

    /// Adds a caller and returns the number of its request.
    mutating func add(_ reply: @escaping @Sendable (Answer) -> Void) -> UInt64 {
        last += 1
        replies[last] = reply
        return last
    }

    mutating func answer(_ number: UInt64, _ answer: Answer) { replies.removeValue(forKey: number)?(answer) }

    /// Gives all callers this answer, because the node is stopping.
    mutating func stop(with answer: Answer) {
        for reply in replies.values { reply(answer) }
        replies = [:]
    }
}
