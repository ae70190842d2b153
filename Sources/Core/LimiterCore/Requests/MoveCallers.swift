import MillraceBasics
import Synchronization

/// Who has lately made a call at this node that moves a rule to the log.
///
/// A rule moves once, so the log's calls carry no names. The node adds the name to the history after the move.
package final class MoveCallers: Sendable {
    /// By the hashes of the rules.
    private let callers = Mutex<[UInt64: (name: String, at: ClockTime)]>([:])

    /// A call that is older has ended, in nanoseconds. So a later move is another's doing.
    private static let lifetime: Int64 = 10_000_000_000

    package init() {}

    /// Notes who makes a call. The last caller of each rule counts.
    package func note(_ name: String, moving rule: UInt64, now: ClockTime) {
        callers.withLock { callers in
            if callers.count >= RuleDirectory.maximumRules, callers[rule] == nil {
                callers = callers.filter { now - $0.value.at < MoveCallers.lifetime }
                guard callers.count < RuleDirectory.maximumRules else { return }
            }
            callers[rule] = (name, now)
        }
    }

    /// Who has moved a rule just now; nil if that was no caller of this node.
    package func take(ofRule rule: UInt64, now: ClockTime) -> String? {
        callers.withLock { $0.removeValue(forKey: rule) }.flatMap { now - $0.at < MoveCallers.lifetime ? $0.name : nil }
    }
}

extension SharedAllowances {
    /// Call it before a request goes to the runtime. `name` is read only if the request would move a rule.
    @inline(__always)
    package func noteCaller(_ name: @autoclosure () -> String, of request: borrowing PendingRequest) {
        guard request.mayMoveRules else { return }
        for rule in request.rulesToMove { moveCallers.note(name(), moving: rule, now: clock()) }
    }
}

extension PendingRequest {
    @inline(__always)
    package var mayMoveRules: Bool { joint != nil || bucket.mayMove(needingLog: idempotencyKey != nil) }

    /// The hashes of the rules that may have to move for it.
    package var rulesToMove: [UInt64] {
        guard let joint else { return mayMoveRules ? [bucket.ruleHash] : [] }
        let needsLog: Bool
        switch joint.kind {
        case .reserve: needsLog = true
        case .acquire, .charge: needsLog = idempotencyKey != nil || joint.permits.count > 1
        case .progress, .renew, .end, .undo: return []
        }
        return joint.permits.compactMap { $0.bucket.mayMove(needingLog: needsLog) ? $0.bucket.ruleHash : nil }
    }
}

extension RequestedBucket {
    /// A limit that Envoy brings for a rule's key is always in the log, whether or not the rule has moved yet.
    @inline(__always)
    fileprivate func mayMove(needingLog: Bool) -> Bool {
        ruleHash != 0 && (isOfCaller ? kind == .tokenBucket : needingLog && !isInLog)
    }
}
