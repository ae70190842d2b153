import MillraceLimiterCore

extension MillraceClient {
    /// The answer of ``Decision/undo()``.
    public enum UndoResult: Sendable, Hashable {
        /// Why a call stays on the bill.
        public enum Reason: Sendable, Hashable {
            /// Another call with its idempotency key was also told that it has passed.
            case replayed
            /// Its reservation was committed, or has expired after some progress.
            case committed
            /// Its key was reset or erased since, or its usage was set.
            case reset
            /// Its window's bill is final.
            case final
            /// It is over an hour old, or the cluster has forgotten its id.
            case tooLate
        }

        /// The call had counted. Its tokens and credits are back.
        case undone
        /// The call has not counted, and the cluster will not count it.
        case unknown
        /// The call stays on the bill.
        case kept(Reason)
        /// No node has answered in time. The client goes on trying in the background.
        case pending
    }

    /// What takes back one admitted call.
    enum Undo: Sendable {
        case call(AdmittedCall)
        case standIn(@Sendable () -> UndoResult)

        /// Nil unless the request is an invocation with an id, and has passed.
        init?(of request: PendingRequest, told decision: MillraceLimiterCore.Decision, by client: MillraceClient) {
            guard request.attempt != nil, decision.isAllowed else { return nil }
            self = .call(AdmittedCall(request, isBilled: !decision.isIsolated, by: client))
        }

        var admitted: AdmittedCall? { if case .call(let call) = self { call } else { nil } }

        /// Does not wait for the answer.
        func start() {
            admitted?.keep()
            switch self {
            case .call(let call): call.client.driver.submit(inBackground: call.reversal)
            case .standIn(let undo): _ = undo()
            }
        }

        func run() async throws -> UndoResult {
            admitted?.keep()
            return switch self {
            // A task of its own is not cancelled with the caller's.
            case .call(let call):
                try await call.interpret(UndoResult(Task { try await call.client.submit(call.reversal.request) }.value))
            case .standIn(let undo): undo()
            }
        }
    }
}

extension MillraceClient.Decision {
    /// Takes back a call under a meter, or one with an idempotency key, for example because your service has failed it.
    ///
    /// ```swift
    /// let decision = try await client.tryAcquire("api", key: customer.id)
    /// if decision.isAllowed, await !forward(job) { try await decision.undo() }
    /// ```
    ///
    /// The tokens return to the windows in which they have counted, and the credits come back. The rate gets nothing.
    /// The idempotency key is free afterwards. It works for an hour, also in a cancelled task, and a repeat gets the
    /// same answer. A call that was not allowed is ``MillraceClient/UndoResult/unknown``.
    ///
    /// Throws `cannotUndo` if the call had no cost, or was under a guard without an idempotency key. Throws
    /// `notAvailable` if too many calls are waiting.
    @discardableResult
    public func undo() async throws -> MillraceClient.UndoResult {
        guard isAllowed else { return .unknown }
        guard let undoing else {
            throw MillraceClientError(
                .cannotUndo, "only a call with a cost can be undone, and under a guard it needs an idempotencyKey")
        }
        return try await undoing.run()
    }

    /// The same without waiting. It does nothing where ``undo()`` would throw.
    package func undoInBackground() { if isAllowed { undoing?.start() } }
}

extension MillraceClient.UndoResult {
    fileprivate init(_ answer: Call.Answer) throws(MillraceClientError) {
        switch answer.joint?.undo {
        case .undone: self = .undone
        case .unknown: self = .unknown
        case .replayed: self = .kept(.replayed)
        case .committed: self = .kept(.committed)
        case .reset: self = .kept(.reset)
        case .final: self = .kept(.final)
        case .tooLate: self = .kept(.tooLate)
        case nil where answer.decision.isConflict: throw MillraceClientError.reusedKey
        case nil where answer.decision.cause == .overloaded:
            throw MillraceClientError(.notAvailable, "too many calls are waiting for the cluster: repeat the undo")
        case nil where answer.decision.cause == .idsFull:
            throw MillraceClientError(.notAvailable, "\(Shortage.ids.text). Then repeat the undo")
        case nil: self = .pending
        }
    }
}
