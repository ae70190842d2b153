package import MillraceBasics
package import MillraceLimiterCore

// The encoding of operations and answers, for log entries and for the messages of embedded clients.

/// The first byte of a request. In log format 11, it is 0 or 1.
private struct RequestParts: OptionSet {
    let rawValue: UInt8

    static let noRoom = RequestParts(rawValue: 1)
    static let call = RequestParts(rawValue: 2)
    static let needsLog = RequestParts(rawValue: 4)
    static let key = RequestParts(rawValue: 8)
    static let id = RequestParts(rawValue: 16)
    /// It comes with any but the first.
    static let isNew = RequestParts(rawValue: 32)
    static let wait = RequestParts(rawValue: 64)

    static func areValid(_ byte: UInt8) -> Bool { byte <= 1 || (34..<64).contains(byte) || (96..<128).contains(byte) }
}

extension AccountReturn {
    fileprivate var hasShortEncoding: Bool { counters.isEmpty && earlier == Earlier() && paid == 0 }
}

extension AccountAnswer {
    /// This byte comes before the parts that many answers lack. No answer begins with it otherwise.
    fileprivate static let extended: UInt8 = 0x0F
}

extension ByteWriter {
    package mutating func write(_ batch: AccountBatch) {
        write(batch.proposer)
        write(batch.number)
        write(batch.after)
        write(batch.clock.wall)
        write(batch.clock.passed)
        write(UInt32(batch.operations.count))
        batch.operations.span.forEachInPlace { write($1) }
        guard let deadline = batch.deadline else { return }
        write(deadline)
        write(varying: batch.clock.leap)
        if let refill = batch.clock.refill { write(refill) }
    }

    mutating func write(_ processID: NodeProcessID) {
        write(processID.node.rawValue)
        write(processID.incarnation)
    }

    package mutating func write(_ operation: AccountOperation) {
        switch operation {
        case .request(let request):
            if request.note != nil {
                write(UInt8(23))
                CallNote.write(request.note, into: &self)
            }
            if let terms = request.terms {
                write(UInt8(15))
                terms.encode(into: &self)
            }
            var parts: RequestParts = request.mayOpen ? [] : .noRoom
            if request.call != 0 { parts.insert([.isNew, .call]) }
            if request.needsLog { parts.insert([.isNew, .needsLog]) }
            if request.key != nil { parts.insert([.isNew, .key]) }
            if request.id != nil { parts.insert([.isNew, .id]) }
            if request.wait > 0 { parts.insert([.isNew, .wait]) }
            write(parts.rawValue)
            write(request.account)
            write(request.limits)
            write(request.purpose.rawValue)
            write(request.mayDrain)
            write(varying: request.cost)
            write(varying: Int64(request.count))
            write(varying: request.want)
            if request.call != 0 { write(request.call) }
            if let key = request.key { write(key) }
            request.id?.encode(into: &self)
            if request.wait > 0 { write(varying: request.wait - 1) }
        case .putBack(let returned): write(returned)
        case .lockOut(let account, let rule, let key):
            write(UInt8(key == nil ? 3 : 10))
            write(account)
            write(rule)
            if let key { write(counted: key) }
        case .forgetWindows(let time):
            write(UInt8(17))
            write(time)
        case .forgetNotices(let number):
            write(UInt8(18))
            write(number)
        case .forgetIDs(let second):
            write(UInt8(11))
            write(second)
        case .change(let request, let origin):
            write(UInt8(4))
            write(request)
            write(origin)
        case .reserve(let reserved, let call):
            write(UInt8(reserved.billsProgress ? 19 : 5))
            write(reserved)
            write(call)
        case .end(let id, let actual, let call):
            write(UInt8(actual.list == nil ? 6 : 16))
            write(id)
            actual.encode(into: &self)
            write(call != nil)
            call?.encode(into: &self)
        case .progress(let id, let used):
            write(UInt8(20))
            write(id)
            write(used.list != nil)
            used.encode(into: &self)
        case .undo(let undo):
            write(UInt8(21))
            undo.encode(into: &self)
        case .acknowledge(let last, let reader):
            write(UInt8(reader == JournalChange.defaultReader ? 22 : 24))
            write(last)
            if reader != JournalChange.defaultReader { write(reader) }
        case .changeJournal(let change):
            write(UInt8(25))
            change.encode(into: &self)
        case .drains(let account, let interval, let unit):
            write(UInt8(7))
            write(account)
            write(varying: interval)
            write(varying: unit - 1)
        case .setClock: write(UInt8(8))
        case .readClock: write(UInt8(9))
        case .plain(let commands):
            write(UInt8(12))
            write(commands)
        case .giveUp(let turn):
            write(UInt8(14))
            write(turn)
        }
    }

    mutating func write(_ returned: AccountReturn) {
        write(UInt8(returned.hasShortEncoding ? 2 : 13))
        write(returned.account)
        write(returned.limits)
        write(varying: returned.tokens)
        write(returned.time)
        guard !returned.hasShortEncoding else { return }
        write(varying: returned.earlier.overdraft)
        write(varying: returned.earlier.fromCredits)
        write(varying: returned.paid)
        write(each: returned.counters) { $0.write($1) }
    }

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
        write(answer.refusal.rawValue | parts)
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
    /// Reads a batch. Only one that `endsEntry` can have a reading of the clock of rates.
    package mutating func readAccountBatch(endsEntry: Bool = true) throws(DecodingFailure) -> AccountBatch {
        var batch = AccountBatch(
            proposer: try readNodeProcessID(), number: try read(), after: try read(), operations: [])
        batch.clock = ClockReading(wall: try readTime(), passed: try readTime())
        batch.operations = try readAccountOperations()
        if remaining > 0 {
            batch.deadline = try readTime()
            batch.clock.leap = try readVarying()
            if endsEntry, remaining > 0 { batch.clock.refill = try readRefillReading() }
        }
        return batch
    }

    mutating func readNodeProcessID() throws(DecodingFailure) -> NodeProcessID {
        NodeProcessID(node: NodeID(try read()), incarnation: try read())
    }

    package mutating func readAccountOperations() throws(DecodingFailure) -> [AccountOperation] {
        try readEach(limit: AccountOperation.maximumPerBatch, bytesEach: 1) {
            (reader: inout ByteReader) throws(DecodingFailure) -> AccountOperation in try reader.readAccountOperation()
        }
    }

    private mutating func readAccountOperation() throws(DecodingFailure) -> AccountOperation {
        switch try read(UInt8.self) {
        case let kind where RequestParts.areValid(kind): return .request(try readRequest(kind: kind, terms: nil))
        case let first where first == 15 || first == 23:
            let note: CallNote? = first == 23 ? try CallNote.read(from: &self) : nil
            var kind: UInt8 = note == nil ? first : try read()
            let terms: CallTerms? = kind == 15 ? try CallTerms(from: &self) : nil
            if terms != nil { kind = try read() }
            guard RequestParts.areValid(kind) else { throw DecodingFailure("the terms of a call without its request") }
            return .request(try readRequest(kind: kind, terms: terms, note: note))
        case let kind where kind == 2 || kind == 13: return .putBack(try readReturn(kind: kind))
        case 3: return .lockOut(try readBucketID(), rule: try read())
        case 4: return .change(try readKeyRequest(), by: try readOrigin())
        case let kind where kind == 5 || kind == 19:
            var reserved: Reserved = try readReserved()
            reserved.billsProgress = kind == 19
            return .reserve(reserved, call: try read())
        case 20: return .progress(reservation: try read(), used: try ActualCosts(from: &self, isList: try readBool()))
        case 21: return .undo(try Undo(from: &self))
        case 22: return .acknowledge(through: try read())
        case 24: return try .acknowledge(through: read(), reader: readString(limit: JournalChange.maximumNameLength))
        case 25: return .changeJournal(try JournalChange(from: &self))
        case let kind where kind == 6 || kind == 16:
            return .end(
                reservation: try read(), actual: try ActualCosts(from: &self, isList: kind == 16),
                id: try readBool() ? CallID(from: &self) : nil)
        case 7:
            return .drains(try readBucketID(), interval: try readVarying(), unit: try readVarying(upTo: .max - 1) + 1)
        case 8: return .setClock
        case 9: return .readClock
        case 10: return .lockOut(try readBucketID(), rule: try read(), key: Array(try readCounted()))
        case 11: return .forgetIDs(before: try read())
        case 17: return .forgetWindows(until: try readTime())
        case 18: return .forgetNotices(through: try read())
        case 12: return .plain(try readPlainCommands())
        case 14: return .giveUp(try readGivenUpTurn())
        case let kind: throw DecodingFailure("an unknown operation \(kind) on accounts")
        }
    }

    @inline(__always)
    private mutating func readRequest(kind: UInt8, terms: CallTerms?, note: CallNote? = nil) throws(DecodingFailure)
        -> AccountRequest
    {
        let (account, limits) = (try readBucketID(), try readAccountLimits())
        guard let purpose = Purpose(rawValue: try read()) else { throw DecodingFailure("an unknown purpose") }
        let mayDrain: Bool = try readBool()
        var request = AccountRequest(
            account: account, limits: limits, purpose: purpose, cost: try readVarying(upTo: Quota.maximumTokens),
            count: UInt32(try readVarying(upTo: Int64(AccountRequest.maximumCount))))
        (request.want, request.mayDrain, request.mayOpen) = (try readVarying(), mayDrain, kind % 2 == 0)
        let parts = RequestParts(rawValue: kind)
        (request.needsLog, request.terms, request.note) = (parts.contains(.needsLog), terms, note)
        if parts.contains(.call) { request.call = try read(UInt32.self, otherThan: 0) }
        if parts.contains(.key) { request.key = try readKey() }
        if parts.contains(.id) { request.id = try CallID(from: &self) }
        if parts.contains(.wait) { request.wait = try readVarying(upTo: Rule.maximumDelay - 1) + 1 }
        return request
    }

    mutating func readReturn(kind: UInt8) throws(DecodingFailure) -> AccountReturn {
        var returned = AccountReturn(
            account: try readBucketID(), limits: try readAccountLimits(), tokens: try readVarying(),
            time: try readTime())
        guard kind != 2 else { return returned }
        (returned.earlier.overdraft, returned.earlier.fromCredits) = (try readVarying(), try readVarying())
        (returned.paid, returned.counters) = (try readVarying(upTo: returned.tokens), try readCounters())
        guard kind == 13, !returned.hasShortEncoding else {
            throw DecodingFailure("returned tokens at offset \(consumed) spell out figures that they do not have")
        }
        return returned
    }

    mutating func readCounters() throws(DecodingFailure) -> [UInt64] {
        try readEach(limit: Quota.maximumPeriods, bytesEach: 8) {
            (reader: inout ByteReader) throws(DecodingFailure) -> UInt64 in try reader.read()
        }
    }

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
        guard let refusal = AccountAnswer.Refusal(rawValue: first & 0x0F) else {
            throw DecodingFailure("an unknown refusal")
        }
        answer.refusal = refusal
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
