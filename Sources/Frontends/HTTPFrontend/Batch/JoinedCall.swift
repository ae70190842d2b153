import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore

/// One call of `POST /v1/batch`.
struct JoinedCall: CallHead {
    /// The value of `do`.
    enum Kind: String, CaseIterable {
        case acquire, reserve, charge, commit, cancel, progress, renew, undo

        var namesReservation: Bool { self == .commit || self == .cancel || self == .progress || self == .renew }
        var takesTokens: Bool { self == .acquire || self == .reserve || self == .charge }
    }

    /// The members that its own request has in its path and its header.
    struct Members {
        var kind: JSONScanner.Text?
        var reservation: JSONScanner.Text?
        var idempotencyKey: JSONScanner.Text?
        var automaticID: JSONScanner.Text?
        var attempt: JSONScanner.Text?
    }

    let kind: Kind
    /// Empty unless its kind names one.
    let reservation: String
    /// The body of its own request.
    let body: ByteBuffer
    let acceptsProblem: Bool
    private let invocation: Invocation?

    /// `members` are parts of `batch`.
    init(_ members: Members, in batch: Span<UInt8>, body: ByteBuffer, acceptsProblem: Bool) throws(Problem) {
        guard body.readableBytes <= AcquireBody.maximumBytes else {
            throw .tooLarge("a call", maximum: AcquireBody.maximumBytes)
        }
        let verb: String? = members.kind?.string(in: batch)
        guard let kind = verb.map(Kind.init) ?? .acquire else {
            throw .malformed(
                "'do' is '\(verb?.prefix(40) ?? "")'",
                remedy: "use one of: \(Kind.allCases.map(\.rawValue).joined(separator: ", "))")
        }
        guard kind.namesReservation == (members.reservation != nil) else {
            throw .malformed(
                "a call with \"do\":\"\(kind)\" \(kind.namesReservation ? "needs" : "takes no") 'id'",
                remedy:
                    "name the reservation of commit, cancel, progress or renew as 'id', and a call as 'idempotencyKey'"
            )
        }
        (self.kind, self.body, self.acceptsProblem) = (kind, body, acceptsProblem)
        reservation = members.reservation?.string(in: batch) ?? ""
        invocation = try JoinedCall.invocation(of: members, in: batch)
    }

    private static func invocation(of members: Members, in batch: Span<UInt8>) throws(Problem) -> Invocation? {
        let attempt: Attempt? = members.attempt?.withBytes(in: batch) { Attempt($0.bytes) }
        let invocation = try Invocation(
            chosen: id(members.idempotencyKey, named: "idempotencyKey", in: batch),
            automatic: id(members.automaticID, named: "automaticId", in: batch), attempt: attempt)
        guard invocation == nil || (attempt == nil) == (members.attempt == nil) else {
            throw .malformed(
                "'attempt' is empty or too long", remedy: "send a random text of 1 to \(Attempt.maximumBytes) bytes")
        }
        return invocation
    }

    private static func id(_ member: JSONScanner.Text?, named name: StaticString, in batch: Span<UInt8>) throws(Problem)
        -> Invocation?
    {
        guard let member else { return nil }
        guard let id = Invocation(text: member.bytes(in: batch)) else {
            throw .malformed(
                "'\(name)' is empty or too long",
                remedy: "send an id of 1 to \(IdempotencyKey.maximumBytes) bytes, such as a UUID")
        }
        return id
    }

    func invocation(isUndoable: Bool) -> Invocation? {
        var invocation: Invocation? = invocation
        if !isUndoable { invocation?.attempt = nil }
        return invocation
    }

    func patience() -> Patience? { nil }
}
