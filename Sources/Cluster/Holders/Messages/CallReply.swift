import MillraceBasics
public import MillraceLimiterCore
import MillraceOperations

/// What a node says to a ``NamedCall``.
public enum CallReply: Hashable, Sendable {
    /// It has done nothing, because it lacks a rule. The client decides the call itself.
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
        writer.write(endOf: joint)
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
        try reader.readEnd(into: &joint)
        return .answered(decision, joint)
    }
}

extension ByteWriter {
    fileprivate mutating func write(endOf joint: JointAnswer) {
        if let undo = joint.undo {
            write(UInt8(7))
            return write(undo.rawValue)
        }
        if !joint.billed.isEmpty {
            write(UInt8(8))
            return write(each: joint.billed) { $0.write(varying: $1) }
        }
        if !joint.returned.isEmpty {
            write(UInt8(6))
            write(each: joint.returned) { $0.write($1) }
        }
        switch joint.end {
        case nil: write(UInt8(0))
        case .notOpen:
            write(UInt8(joint.earlierEnd == nil ? 1 : 4))
            if let earlier = joint.earlierEnd { write(earlier.rawValue) }
        case .returned(let tokens):
            write(UInt8(2))
            write(varying: tokens)
            write(joint.isAfterFinalBill)
        case .exceeded(let tokens):
            write(UInt8(3))
            write(varying: tokens)
        case .wrongLength(let permits):
            write(UInt8(5))
            write(varying: Int64(permits))
        case .tooManyLabels: write(UInt8(15))
        }
    }

    fileprivate mutating func write(_ decision: Decision) {
        // The upper bits name the refusing limit, from 1.
        write(decision.outcome.rawValue | UInt8((decision.account?.refusingLimit ?? -1) + 1) << 2)
        write(decision.cause?.rawValue ?? 0)
        for number in [decision.limit, decision.remaining, decision.retryAfter, decision.resetAfter, decision.dueIn] {
            write(number)
        }
        for flag in [
            decision.isIsolated, decision.isShadowed, decision.hasNoRoom, decision.isReplayed, decision.isConflict,
        ] { write(flag) }
        let state: KeyState? = decision.account.map {
            KeyState(plan: $0.plan, isPlanStored: $0.isPlanStored, blockedUntil: $0.blockedUntil, limits: $0.limits)
        }
        // A reserved byte stands here, and another one for each rate.
        write(false)
        write(KeyAnswer.done(state))
        guard let account = decision.account else { return }
        for limit in account.limits where limit.kind == .rate { write(false) }
        write(account.tokens)
        write(account.borrowed)
    }
}

extension ByteReader {
    fileprivate mutating func readEnd(into joint: inout JointAnswer) throws(DecodingFailure) {
        var kind: UInt8 = try read()
        if kind == 6 {
            for _ in 0..<(try readCount(limit: JointCall.maximumPermits, bytesEach: 8)) {
                joint.returned.append(try read())
            }
            guard !joint.returned.isEmpty else { throw DecodingFailure("an empty list of returned tokens") }
            kind = try read()
        }
        switch kind {
        case 0: break
        case 1: joint.end = .notOpen
        case 2: (joint.end, joint.isAfterFinalBill) = (.returned(try readVarying()), try readBool())
        case 3: joint.end = .exceeded(reserved: try readVarying())
        case 4:
            (joint.end, joint.earlierEnd) = (.notOpen, ReservationEnd(rawValue: try read()))
            guard joint.earlierEnd != nil else { throw DecodingFailure("an unknown earlier end of a reservation") }
        case 5: joint.end = .wrongLength(permits: Int(try readVarying(upTo: Int64(JointCall.maximumPermits))))
        case 15: joint.end = .tooManyLabels
        case 7:
            joint.undo = UndoOutcome(rawValue: try read())
            guard joint.undo != nil else { throw DecodingFailure("an unknown outcome of an undo") }
        case 8:
            (joint.end, joint.earlierEnd) = (.notOpen, .expired)
            for _ in 0..<(try readCount(limit: JointCall.maximumPermits, bytesEach: 1)) {
                joint.billed.append(try readVarying())
            }
        default: throw DecodingFailure("an unknown end \(kind) of a reservation")
        }
    }

    fileprivate mutating func readDecision() throws(DecodingFailure) -> Decision {
        let first: UInt8 = try read()
        let refusingLimit: Int? = first >> 2 == 0 ? nil : Int(first >> 2) - 1
        let (outcome, cause) = (Decision.Outcome(rawValue: first & 3), Decision.Cause(rawValue: try read()))
        let (limit, remaining, retryAfter): (Int64, Int64, Int64) = try (read(), read(), read())
        var figures: Decision = try .admitted(limit: limit, remaining: remaining, resetAfter: read(), dueIn: read())
        (figures.isIsolated, figures.isShadowed) = try (readBool(), readBool())
        let (hasNoRoom, isReplayed, isConflict): (Bool, Bool, Bool) = try (readBool(), readBool(), readBool())
        _ = try read(UInt8.self)
        guard case .done(let state) = try readKeyAnswer() else { throw DecodingFailure("a decision without a state") }
        guard refusingLimit ?? -1 < state?.limits.count ?? 0 else {
            throw DecodingFailure("a refusal by a limit that its key does not have")
        }
        if let state {
            for limit in state.limits where limit.kind == .rate { _ = try read(UInt8.self) }
            figures.account = AccountDetails(
                plan: (state.plan, state.isPlanStored), limits: state.limits, blockedUntil: state.blockedUntil,
                tokens: try read(), view: nil, borrowed: try read(), refusingLimit: refusingLimit)
        }
        switch (outcome, cause) {
        case (.allowed?, _) where isReplayed || !figures.isShadowed:
            return figures.showing(isReplayed ? .replayed : .admitted)
        case (.limited?, _) where isConflict: return figures.showing(.conflict, wait: .forever)
        case (.allowed?, _), (.limited?, _):
            let wait: Wait =
                retryAfter < 0
                ? .forever : retryAfter == Decision.untilCredits ? .untilCredits : .nanoseconds(retryAfter)
            return figures.showing(.refused(by: hasNoRoom ? .room : .init(shownBy: figures.account)), wait: wait)
        case (.unavailable?, let cause?): return figures.showing(.undecided(cause))
        case (.unavailable?, nil), (nil, _): throw DecodingFailure("an unknown outcome of a call")
        }
    }
}
