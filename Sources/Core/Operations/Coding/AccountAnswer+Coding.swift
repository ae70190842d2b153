package import MillraceBasics
package import MillraceLimiterCore

// The encoding of answers, for the messages to embedded clients.

extension AccountAnswer {
    /// This byte comes before the parts that many answers lack. No answer begins with it otherwise.
    fileprivate static let extended: UInt8 = 0x0F
}

extension CallResult {
    /// Four bits. An admission, and a refusal by a rate or a quota, are all 0: the answer's figures tell them apart.
    fileprivate var code: UInt8 {
        switch self {
        case .admitted, .refused(by: .rate), .refused(by: .quota): 0
        case .refused(by: .block): 1
        case .refused(by: .room): 2
        case .postponed: 3
        case .undecided(.starting): 4
        case .undecided(.timeout), .undecided(.isolated), .undecided(.paused): 5
        case .undecided(.overloaded): 6
        case .undecided(.notUpgraded): 7
        case .withheld: 8
        case .replayed: 9
        case .conflict: 10
        case .undecided(.journalFull): 12
        case .undecided(.idsFull): 13
        }
    }

    /// If a quota has admitted only some requests of a group, the figures do not show that it has refused the others.
    /// The holder knows how many it has sent.
    fileprivate init?(code: UInt8, in answer: borrowing AccountAnswer) {
        switch code {
        case 0 where answer.rate?.isShort == true: self = .refused(by: .rate)
        case 0: self = answer.admitted == 0 && !answer.windows.isEmpty ? .refused(by: .quota) : .admitted
        case 1: self = .refused(by: .block)
        case 2: self = .refused(by: .room)
        case 3: self = .postponed
        // The second is for a call that needs the log, although its rule says `countedBy: owners`.
        case 4, 11: self = .undecided(.starting)
        case 5: self = .undecided(.timeout)
        case 6: self = .undecided(.overloaded)
        case 7: self = .undecided(.notUpgraded)
        case 8: self = .withheld
        case 9: self = .replayed
        case 10: self = .conflict
        case 12: self = .undecided(.journalFull)
        case 13: self = .undecided(.idsFull)
        default: return nil
        }
    }
}

extension ByteWriter {
    package mutating func write(_ answer: AccountAnswer) {
        if answer.rate != nil || answer.earlier > 0 || answer.isAfterCall || answer.held != nil {
            write(AccountAnswer.extended)
            write(UInt8(answer.rate == nil ? 0 : 1) | (answer.held == nil ? 0 : 2))
            if let rate = answer.rate { write(rate) }
            if let held = answer.held {
                write(each: held) { for number in [$1.tokens, $1.firstEnd] { $0.write(varying: number) } }
            }
            write(varying: answer.earlier)
            write(answer.isAfterCall)
        }
        let countsLoans: Bool = answer.borrowed > 0 && answer.borrowed < .max
        let parts: UInt8 =
            (answer.particulars == nil ? 0 : 0x80) | (countsLoans ? 0x40 : 0) | (answer.counters.isEmpty ? 0 : 0x20)
            | (answer.lastTurn > 0 ? 0x10 : 0)
        write(answer.result.code | parts)
        write(answer.plan.rawValue)
        write(answer.isPlanStored)
        if countsLoans { write(varying: answer.borrowed - 1) } else { write(answer.borrowed > 0) }
        if answer.lastTurn > 0 { write(varying: answer.lastTurn - 1) }
        write(answer.allowsRefusals)
        write(answer.time)
        write(answer.admitted)
        write(answer.counted)
        for number in [answer.lent, answer.life, answer.blockedUntil] { write(varying: number) }
        write(each: answer.windows.indices) { writer, i in
            let window: AccountAnswer.Window = answer.windows[i]
            let used: Int64 = window.used - (answer.particulars?[i].exempt ?? 0)
            for number in [window.limit, used, window.previousUsed, window.end, window.length] {
                writer.write(varying: number)
            }
            writer.write(window.unit?.rawValue ?? 0)
        }
        if !answer.counters.isEmpty { write(each: answer.counters) { $0.write($1) } }
        for known in answer.particulars ?? [] {
            for number in [known.tokens, known.fromCredits, known.credits] { write(varying: number) }
            write(UInt8(known.countsRefused ? 1 : 0) | (known.overage == nil ? 0 : 2))
            if known.overage != nil { write(overage: known.overage) }
            write(known.slide != nil)
            known.slide?.encode(into: &self)
        }
    }
}

extension ByteReader {
    package mutating func readAccountAnswer() throws(DecodingFailure) -> AccountAnswer {
        var (answer, first): (AccountAnswer, UInt8) = (AccountAnswer(), try read())
        if first == AccountAnswer.extended {
            let parts: UInt8 = try read()
            guard parts < 4 else { throw DecodingFailure("an answer with unknown parts") }
            if parts & 1 != 0 { answer.rate = try readRateStanding() }
            if parts & 2 != 0 {
                answer.held = try (0..<readCount(limit: Quota.maximumPeriods, bytesEach: 2)).map {
                    _ throws(DecodingFailure) in
                    try AccountAnswer.Held(tokens: readVarying(), firstEnd: readVarying(upTo: ByteReader.latestEnd))
                }
            }
            (answer.earlier, answer.isAfterCall) = (try readVarying(upTo: Quota.maximumTokens), try readBool())
            first = try read()
        }
        answer.plan = PlanID(rawValue: try read())
        answer.isPlanStored = try readBool()
        answer.borrowed = try first & 0x40 != 0 ? readVarying(upTo: .max - 2) + 1 : readBool() ? .max : 0
        if first & 0x10 != 0 { answer.lastTurn = try readVarying(upTo: ByteReader.latestEnd) + 1 }
        answer.allowsRefusals = try readBool()
        (answer.time, answer.admitted, answer.counted) = (try readTime(), try read(), try read())
        guard (-2 * Quota.maximumTokens...2 * Quota.maximumTokens).contains(answer.counted) else {
            throw DecodingFailure("\(answer.counted) tokens were counted")
        }
        answer.lent = try readVarying(upTo: Quota.maximumTokens)
        answer.life = try readVarying(upTo: AccountAnswer.maximumLife)
        answer.blockedUntil = try readVarying(upTo: ByteReader.latestEnd)
        for _ in 0..<(try readCount(limit: Quota.maximumPeriods, bytesEach: 6)) {
            answer.windows.append(
                try AccountAnswer.Window(
                    limit: readVarying(), used: readVarying(), previousUsed: readVarying(),
                    end: readVarying(upTo: ByteReader.latestEnd), length: readVarying(), unit: readUnit()))
        }
        guard let result = CallResult(code: first & 0x0F, in: answer) else {
            throw DecodingFailure("an unknown result")
        }
        answer.result = result
        guard answer.held?.count ?? answer.windows.count == answer.windows.count else {
            throw DecodingFailure("an answer's reservations do not match its windows")
        }
        if first & 0x20 != 0 {
            answer.counters = try readCounters()
            guard !answer.counters.isEmpty else { throw DecodingFailure("an answer announces counters, and has none") }
        }
        guard first & 0x80 != 0 else { return answer }
        answer.particulars = try answer.windows.map { _ throws(DecodingFailure) in
            let (tokens, fromCredits, credits) = try (readVarying(), readVarying(), readVarying())
            let flags: Int64 = try readVarying(upTo: 3)
            var known = AccountAnswer.Particulars(tokens: tokens, countsRefused: flags & 1 != 0)
            if flags & 2 != 0 { known.overage = try readOverage() }
            guard flags & 2 == 0 || known.overage != nil else { throw DecodingFailure("an answer lacks its overage") }
            (known.fromCredits, known.credits) = (fromCredits, credits)
            if try readBool() { known.slide = try SlidingUsage(from: &self) }
            return known
        }
        return answer
    }
}
