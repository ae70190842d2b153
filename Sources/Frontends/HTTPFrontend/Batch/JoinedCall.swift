import MillraceLimiterCore
import NIOCore

/// One call of `POST /v1/batch`.
struct JoinedCall: CallHead {
    /// The value of `do`.
    enum Kind: String, CaseIterable {
        case acquire, reserve, charge, commit, cancel, progress, undo

        var namesReservation: Bool { self == .commit || self == .cancel || self == .progress }
    }

    /// The members that its own request has in its path and its header.
    struct Members {
        var kind: String?
        var reservation: String?
        var idempotencyKey: String?
        var attempt: String?
    }

    let kind: Kind
    /// Empty unless its kind names one.
    let reservation: String
    /// The body of its own request.
    let body: ByteBuffer
    let acceptsProblem: Bool
    private let invocation: Invocation?

    init(_ members: Members, body: ByteBuffer, acceptsProblem: Bool) throws(Problem) {
        guard body.readableBytes <= AcquireBody.maximumBytes else {
            throw .tooLarge("a call", maximum: AcquireBody.maximumBytes)
        }
        guard let kind = members.kind.map(Kind.init) ?? .acquire else {
            throw .malformed(
                "'do' is '\(members.kind?.prefix(40) ?? "")'",
                remedy: "use one of: \(Kind.allCases.map(\.rawValue).joined(separator: ", "))")
        }
        guard kind.namesReservation == (members.reservation != nil) else {
            throw .malformed(
                "a call with \"do\":\"\(kind)\" \(kind.namesReservation ? "needs" : "takes no") 'id'",
                remedy: "name the reservation of a commit, a cancel or progress as 'id', and a call as 'idempotencyKey'"
            )
        }
        (self.kind, reservation, self.body, self.acceptsProblem) = (
            kind, members.reservation ?? "", body, acceptsProblem
        )
        invocation = try JoinedCall.invocation(in: members)
    }

    private static func invocation(in members: Members) throws(Problem) -> Invocation? {
        guard let text = members.idempotencyKey else { return nil }
        guard var invocation = Invocation(text: text) else {
            throw .malformed(
                "'idempotencyKey' is empty or too long",
                remedy: "send an id of 1 to \(IdempotencyKey.maximumBytes) bytes, such as a UUID")
        }
        invocation.attempt = members.attempt.flatMap { Attempt($0) }
        guard (invocation.attempt == nil) == (members.attempt == nil) else {
            throw .malformed(
                "'attempt' is empty or too long", remedy: "send a random text of 1 to \(Attempt.maximumBytes) bytes")
        }
        return invocation
    }

    func invocation(isUndoable: Bool) -> Invocation? {
        var invocation: Invocation? = invocation
        if !isUndoable { invocation?.attempt = nil }
        return invocation
    }

    func patience() -> Patience? { nil }
}
