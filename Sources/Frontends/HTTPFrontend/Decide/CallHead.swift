import HTTPTypes

/// What a call says beside its body: in the header of its own request, or in its entry of a batch.
protocol CallHead: Sendable {
    /// Whether a refusal is a problem document.
    var acceptsProblem: Bool { get }

    /// Which call it is; nil without an idempotency key. Only a call that `isUndoable` has an attempt.
    func invocation(isUndoable: Bool) throws(Problem) -> Invocation?

    /// Nil if the caller does not say.
    func patience() throws(Problem) -> Patience?
}

extension HTTPRequest: CallHead {
    var acceptsProblem: Bool { Problem.isAccepted(by: self) }

    func invocation(isUndoable: Bool) throws(Problem) -> Invocation? {
        isUndoable ? try Invocation(undoable: self) : try Invocation(of: self)
    }

    func patience() throws(Problem) -> Patience? { try Patience(of: self) }
}
