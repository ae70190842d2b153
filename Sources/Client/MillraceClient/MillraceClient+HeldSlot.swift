import Synchronization

extension MillraceClient {
    /// A slot that its caller holds until it calls ``end()``, or drops the last reference to it.
    public final class HeldSlot: Sendable {
        /// The task that works with the slot. It is only cancelled while ``work(_:)`` runs in it, so it exists.
        private struct Worker: @unchecked Sendable {
            let task: UnsafeCurrentTask
        }

        private struct State {
            var hasEnded = false
            /// Why the slot is lost.
            var loss: (any Error)?
            var worker: Worker?
        }

        /// The slot.
        public let slot: Slot
        private let keeper: Task<Void, any Error>
        private let onEnd: @Sendable () -> Void
        private let state = Mutex(State())

        /// Makes a slot that `keeper` renews, until ``end()`` cancels it and calls `onEnd`. Also for stand-ins.
        public init(_ slot: Slot, keeper: Task<Void, any Error> = Task {}, onEnd: @escaping @Sendable () -> Void = {}) {
            self.slot = slot
            self.keeper = keeper
            self.onEnd = onEnd
            Task { [weak self] in
                do { try await keeper.value } catch is CancellationError {} catch { self?.lose(error) }
            }
        }

        deinit { end() }

        /// Works with the slot, and gives it back.
        ///
        /// If the lease cannot be renewed, this cancels the task that called it. When `body` has ended, it throws
        /// ``MillraceClientError/Code/slotLost``.
        public func work<Result>(_ body: () async throws -> Result) async throws -> Result {
            defer { end() }
            return try await watch(body)
        }

        /// Does the same as ``work(_:)``, but keeps the slot.
        package func watch<Result>(_ body: () async throws -> Result) async throws -> Result {
            withUnsafeCurrentTask { task in state.withLock { $0.worker = task.map(Worker.init) } }
            defer { state.withLock { $0.worker = nil } }
            try checkLoss()
            do {
                let result = try await body()
                try checkLoss()
                return result
            } catch {
                try checkLoss()
                throw error
            }
        }

        private func lose(_ error: any Error) {
            state.withLock { state in
                state.loss = error
                state.worker?.task.cancel()
            }
        }

        private func checkLoss() throws {
            if let loss = state.withLock({ $0.loss }) { throw loss }
        }

        /// Releases the slot. Further calls do nothing.
        public func end() {
            let isFirst = state.withLock { state in
                defer { state.hasEnded = true }
                return !state.hasEnded
            }
            guard isFirst else { return }
            keeper.cancel()
            onEnd()
        }
    }
}
