import HTTPTypes

/// What a call says beside its body: in the header of its own request, or in its entry of a batch.
protocol CallHead: Sendable {
    /// Whether a refusal is a problem document.
    var acceptsProblem: Bool { get }

    /// Which call it is; nil without an id. Only a call that `isUndoable` has an attempt.
    func invocation(isUndoable: Bool) throws(Problem) -> Invocation?

    /// Nil if the caller does not say.
    func patience() throws(Problem) -> Patience?
}

extension HTTPRequest: CallHead {
    private static let pathsOfCalls: [String] = [Route.batch, .acquire, .reserve, .charge, .undo].map(\.rawValue)

    /// Whether it asks for tokens or gives them back, alone or in a batch. Proxies' checks do not count.
    var isCall: Bool {
        guard method == .post, let path else { return false }
        return HTTPRequest.pathsOfCalls.contains { path.utf8.starts(with: $0.utf8) }
    }

    var acceptsProblem: Bool { Problem.isAccepted(by: self) }

    func invocation(isUndoable: Bool) throws(Problem) -> Invocation? {
        try Invocation(ofCall: self, isUndoable: isUndoable)
    }

    func patience() throws(Problem) -> Patience? { try Patience(of: self) }
}
