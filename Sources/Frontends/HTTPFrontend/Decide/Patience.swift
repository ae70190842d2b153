import HTTPTypes

/// The header field `Millrace-Patience`: how long a caller waits for an answer unless its call has `waitMs`.
///
/// A client cannot tell a node that lets a call wait for its turn from a node that has failed. So if the rule's
/// `onLimit` may delay the call for longer, the node decides nothing and names the delay. The client asks again with
/// that as `waitMs`. A refusal in place of the problem would count as one, and could block the key.
struct Patience {
    private let milliseconds: UInt32

    init?(field: String) {
        guard let number = UInt32(field) else { return nil }
        milliseconds = number
    }

    /// Nil if the request lacks the field.
    init?(of head: HTTPRequest) throws(Problem) {
        guard let field = head.headerFields[.patience] else { return nil }
        guard let patience = Patience(field: field) else {
            throw .malformed("'Millrace-Patience' is '\(field.prefix(40))'", remedy: "send a number of milliseconds")
        }
        self = patience
    }

    /// Throws if the caller would not wait for so many nanoseconds.
    func check(delay: Int64) throws(Problem) {
        guard DecisionAnswer.ceiling(delay, 1_000_000) > milliseconds else { return }
        throw Patience.needsWait(delay, since: "which is above its 'Millrace-Patience'")
    }

    static let inBatch: String = "and no call waits in a batch"

    /// The problem of a call that may wait for so many nanoseconds.
    static func needsWait(_ delay: Int64, since reason: String) -> Problem {
        let delayMs: Int64 = DecisionAnswer.ceiling(delay, 1_000_000)
        return Problem(
            status: .unprocessableContent, name: "needs-wait", title: "The call may have to wait for its turn",
            detail: "the call may have to wait for up to \(delayMs) ms, \(reason)",
            remedy: "repeat it in a request of its own with \"waitMs\":\(delayMs); nothing has counted",
            members: [("delayMs", String(delayMs))])
    }
}

extension HTTPField.Name {
    fileprivate static let patience = HTTPField.Name("Millrace-Patience")!
}
