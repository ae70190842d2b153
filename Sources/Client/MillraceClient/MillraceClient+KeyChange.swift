import MillraceLimiterCore

extension MillraceClient {
    /// What ``change(_:idempotencyKey:)`` does to one key of one rule.
    public struct KeyChange: Sendable, Hashable {
        let rule: String
        let key: String
        let actions: [KeyRequest.Action]

        /// Stores a plan, as `setPlan` does. `startMonth` is the month in which the key's years begin, on its start
        /// day; nil keeps the one that it has.
        public static func plan(
            _ rule: String, key: String, to plan: String?, until: PlanEnd? = nil, then: String? = nil,
            thenNewWindow: Bool? = nil, startMonth: Int? = nil, startDay: Int? = nil, newWindow: Bool = false
        ) -> KeyChange {
            var actions: [KeyRequest.Action] = [.plan(plan)]
            if let startMonth { actions.append(.startMonth(startMonth)) }
            if let startDay { actions.append(.startDay(startDay)) }
            if newWindow { actions.append(.newWindow) }
            if until != nil || then != nil { actions.append(.until(until?.core, then: then)) }
            if let thenNewWindow { actions.append(thenNewWindow ? .thenNewWindow : .thenSameWindow) }
            return KeyChange(rule: rule, key: key, actions: actions)
        }

        /// Sets the most overage in a window; nil removes the cap.
        public static func cap(_ rule: String, key: String, to cap: Int?) -> KeyChange {
            KeyChange(rule: rule, key: key, actions: [.cap(cap.map { Int64($0) })])
        }

        /// Refuses all requests of the key for `time` from now; nil ends its block.
        public static func block(_ rule: String, key: String, for time: Duration?) -> KeyChange {
            KeyChange(rule: rule, key: key, actions: [.block(time?.nanoseconds)])
        }

        /// Erases the key, as ``MillraceClient/deleteKey(_:key:idempotencyKey:)`` does.
        public static func erase(_ rule: String, key: String) -> KeyChange {
            KeyChange(rule: rule, key: key, actions: [.erase])
        }
    }

    /// Changes or erases 1 to 16 different keys under any rules: all of them, or none. See ``reset(_:key:)``.
    ///
    /// ```swift
    /// try await client.change([.plan("teams", key: team, to: "pro"), .plan("members", key: user, to: "pro")])
    /// ```
    public func change(_ changes: [KeyChange], idempotencyKey: String? = nil) async throws {
        guard !changes.isEmpty else { throw MillraceClientError(.refused, "the list of changes is empty") }
        try await send(changes, id: CallIdentity.given(idempotencyKey))
    }
}
