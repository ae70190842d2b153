import MillraceAccounts
import MillraceBasics
public import MillraceLimiterCore

/// What a node says to a ``NamedCall``.
public enum CallReply: Hashable, Sendable {
    /// It has done nothing, because it lacks a rule or the log's format. The client decides the call itself.
    case declined
    case answered(Decision, JointAnswer)

    public func hash(into hasher: inout Hasher) {
        if case .answered(let decision, _) = self { hasher.combine(decision.remaining) }
    }

    func encode(into writer: inout ByteWriter) {
        guard case .answered(let decision, let joint) = self else { return writer.write(false) }
        writer.write(true)
        writer.write(decision)
        writer.write(each: joint.decisions) { $0.write($1) }
        writer.write(varying: Int64(joint.deciding))
        writer.write(joint.reservation ?? 0)
        switch joint.end {
        case nil: writer.write(UInt8(0))
        case .notOpen: writer.write(UInt8(1))
        case .returned(let tokens):
            writer.write(UInt8(2))
            writer.write(varying: tokens)
            writer.write(joint.isAfterFinalBill)
        case .exceeded(let tokens):
            writer.write(UInt8(3))
            writer.write(varying: tokens)
        }
    }

    static func read(from reader: inout ByteReader) throws(DecodingFailure) -> CallReply {
        guard try reader.readBool() else { return .declined }
        let decision: Decision = try reader.readDecision()
        var joint = JointAnswer()
        for _ in 0..<(try reader.readCount(limit: NamedCall.maximumPermits, bytesEach: 40)) {
            joint.decisions.append(try reader.readDecision())
        }
        joint.deciding = Int(try reader.readVarying(upTo: Int64(max(0, joint.decisions.count - 1))))
        if case let id = try reader.read(UInt64.self), id != 0 { joint.reservation = id }
        switch try reader.read(UInt8.self) {
        case 0: break
        case 1: joint.end = .notOpen
        case 2: (joint.end, joint.isAfterFinalBill) = (.returned(try reader.readVarying()), try reader.readBool())
        case 3: joint.end = .exceeded(reserved: try reader.readVarying())
        case let kind: throw DecodingFailure("an unknown end \(kind) of a reservation")
        }
        return .answered(decision, joint)
    }
}

extension ByteWriter {
    fileprivate mutating func write(_ decision: Decision) {
        write(decision.outcome.rawValue)
        write(decision.cause.rawValue)
        for number in [decision.limit, decision.remaining, decision.retryAfter, decision.resetAfter, decision.dueIn] {
            write(number)
        }
        for flag in [
            decision.isIsolated, decision.isShadowed, decision.hasNoRoom, decision.isReplayed, decision.isConflict,
        ] { write(flag) }
        let state: KeyState? = decision.account.map {
            KeyState(plan: $0.plan, isPlanStored: $0.isPlanStored, blockedUntil: $0.blockedUntil, limits: $0.limits)
        }
        // Release 0.3.0 has an idle time here, and another one for each rate. They are always absent.
        write(false)
        write(KeyAnswer.done(state))
        guard let account = decision.account else { return }
        for limit in account.limits where limit.kind == .rate { write(false) }
        write(account.tokens)
        write(account.borrowed)
    }
}

extension ByteReader {
    fileprivate mutating func readDecision() throws(DecodingFailure) -> Decision {
        guard let outcome = Decision.Outcome(rawValue: try read()), let cause = Decision.Cause(rawValue: try read())
        else { throw DecodingFailure("an unknown outcome of a call") }
        var decision = Decision(
            outcome: outcome, limit: try read(), remaining: try read(), retryAfter: try read(), resetAfter: try read(),
            dueIn: try read())
        decision.cause = cause
        (decision.isIsolated, decision.isShadowed, decision.hasNoRoom) = (
            try readBool(), try readBool(), try readBool()
        )
        (decision.isReplayed, decision.isConflict) = (try readBool(), try readBool())
        try skipIdleTime()
        guard case .done(let state) = try readKeyAnswer() else { throw DecodingFailure("a decision without a state") }
        guard let state else { return decision }
        for limit in state.limits where limit.kind == .rate { try skipIdleTime() }
        decision.account = AccountDetails(
            plan: (state.plan, state.isPlanStored), limits: state.limits, blockedUntil: state.blockedUntil,
            tokens: try read(), view: nil, borrowed: try read())
        return decision
    }

    private mutating func skipIdleTime() throws(DecodingFailure) {
        if try readBool() { _ = try (read(Int64.self), read(Int64.self)) }
    }
}
