package import Basics
package import LimiterCore

// The encoding of operations and answers, for log entries and for the messages of embedded clients.

extension ByteWriter {
    package mutating func write(_ batch: AccountBatch) {
        write(batch.proposer)
        write(batch.number)
        write(batch.after)
        write(batch.clock.wall)
        write(batch.clock.passed)
        write(each: batch.operations) { $0.write($1) }
        guard let deadline = batch.deadline else { return }
        write(deadline)
        write(varying: batch.clock.leap)
    }

    mutating func write(_ processID: NodeProcessID) {
        write(processID.node.rawValue)
        write(processID.incarnation)
    }

    package mutating func write(_ operation: AccountOperation) {
        switch operation {
        case .request(let request):
            write(UInt8(request.mayOpen ? 0 : 1) + (request.call == 0 ? 0 : 10))
            if request.call != 0 { write(request.call) }
            write(request.account)
            write(request.limits)
            write(request.purpose.rawValue)
            write(request.mayDrain)
            write(varying: request.cost)
            write(varying: Int64(request.count))
            write(varying: request.want)
        case .putBack(let returned):
            write(UInt8(2))
            write(returned.account)
            write(returned.limits)
            write(varying: returned.tokens)
            write(returned.time)
        case .lockOut(let account, let rule):
            write(UInt8(3))
            write(account)
            write(rule)
        case .change(let request, let origin):
            write(UInt8(4))
            write(request)
            write(origin)
        case .reserve(let reserved, let call):
            write(UInt8(5))
            write(reserved)
            write(call)
        case .end(let id, let actual):
            write(UInt8(6))
            write(id)
            write(varying: actual)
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
        }
    }

    mutating func write(_ limits: AccountLimits) {
        switch limits {
        case .rule(let rule, let plan):
            write(UInt8(plan == .none ? 0 : 1))
            write(rule)
            if plan != .none { write(plan.rawValue) }
        case .window(let window): write(window)
        case .windowInRule(let rule, let window):
            write(UInt8(6))
            write(rule)
            write(window)
        }
    }

    private mutating func write(_ window: CallerWindow) {
        let (kind, value): (UInt8, Int64) =
            switch window.end {
            case .after(let length): (2, length)
            case .aligned(let length): (3, length)
            case .calendar(let unit): (4, Int64(unit.rawValue))
            case .at(let time): (5, time)
            }
        write(kind)
        write(varying: value)
        write(varying: window.tokens)
        write(window.options.rawValue)
    }

    package mutating func write(_ answer: AccountAnswer) {
        write(answer.refusal.rawValue)
        write(answer.plan.rawValue)
        for flag in [answer.isPlanStored, answer.mayFall, answer.allowsRefusals] { write(flag) }
        write(answer.time)
        write(answer.admitted)
        write(answer.counted)
        for number in [answer.lent, answer.life, answer.blockedUntil] { write(varying: number) }
        write(each: answer.windows) { writer, window in
            for number in [window.limit, window.used, window.previousUsed, window.end, window.length] {
                writer.write(varying: number)
            }
            writer.write(window.unit?.rawValue ?? 0)
        }
    }
}

extension ByteReader {
    /// No window or block ends later. The time itself gains a nanosecond with each operation.
    static let latestEnd: Int64 = Period.latestTime + Period.lengths.upperBound + 1 << 40

    /// Reads a batch, which ends its log entry.
    package mutating func readAccountBatch() throws(DecodingFailure) -> AccountBatch {
        var batch = AccountBatch(
            proposer: try readNodeProcessID(), number: try read(), after: try read(), operations: [])
        batch.clock = ClockReading(wall: try readTime(), passed: try readTime())
        batch.operations = try readAccountOperations()
        if remaining > 0 || !batch.operations.allSatisfy(\.isOfFormat11) {
            batch.deadline = try readTime()
            batch.clock.leap = try readVarying()
        }
        return batch
    }

    mutating func readNodeProcessID() throws(DecodingFailure) -> NodeProcessID {
        NodeProcessID(node: NodeID(try read()), incarnation: try read())
    }

    mutating func readTime() throws(DecodingFailure) -> Int64 {
        let time: Int64 = try read()
        guard (0...ByteReader.latestEnd).contains(time) else { throw DecodingFailure("no clock can show \(time)") }
        return time
    }

    package mutating func readAccountOperations() throws(DecodingFailure) -> [AccountOperation] {
        try readEach(limit: AccountOperation.maximumPerBatch, bytesEach: 1) {
            (reader: inout ByteReader) throws(DecodingFailure) -> AccountOperation in try reader.readAccountOperation()
        }
    }

    private mutating func readAccountOperation() throws(DecodingFailure) -> AccountOperation {
        switch try read(UInt8.self) {
        case let kind where kind <= 1 || kind == 10 || kind == 11:
            let call: UInt32 = kind <= 1 ? 0 : try read(UInt32.self, otherThan: 0)
            let (account, limits) = (try readBucketID(), try readAccountLimits())
            guard let purpose = Purpose(rawValue: try read()) else { throw DecodingFailure("an unknown purpose") }
            let mayDrain: Bool = try readBool()
            var request = AccountRequest(
                account: account, limits: limits, purpose: purpose, cost: try readVarying(upTo: Quota.maximumTokens),
                count: UInt32(try readVarying(upTo: Int64(AccountRequest.maximumCount))))
            (request.want, request.mayDrain, request.mayOpen) = (try readVarying(), mayDrain, kind % 2 == 0)
            request.call = call
            return .request(request)
        case 2:
            return .putBack(
                AccountReturn(
                    account: try readBucketID(), limits: try readAccountLimits(), tokens: try readVarying(),
                    time: try readTime()))
        case 3: return .lockOut(try readBucketID(), rule: try read())
        case 4: return .change(try readKeyRequest(), by: try readOrigin())
        case 5: return .reserve(try readReserved(), call: try read())
        case 6: return .end(reservation: try read(), actual: try readVarying())
        case 7:
            return .drains(try readBucketID(), interval: try readVarying(), unit: try readVarying(upTo: .max - 1) + 1)
        case 8: return .setClock
        case 9: return .readClock
        case 12: return .plain(try readPlainCommands())
        case let kind: throw DecodingFailure("an unknown operation \(kind) on accounts")
        }
    }

    mutating func readAccountLimits() throws(DecodingFailure) -> AccountLimits {
        switch try read(UInt8.self) {
        case 0: return .rule(try read(), plan: .none)
        case 1: return .rule(try read(), plan: PlanID(rawValue: try read(UInt64.self, otherThan: 0)))
        case 6:
            let (rule, window): (UInt64, CallerWindow) = (try read(), try readWindow(kind: try read()))
            guard CallerWindow.endsInRules.contains(window.end) else {
                throw DecodingFailure("a window that cannot replace a rule's limits")
            }
            return .windowInRule(rule, window)
        case let kind: return .window(try readWindow(kind: kind))
        }
    }

    private mutating func readWindow(kind: UInt8) throws(DecodingFailure) -> CallerWindow {
        let end: CallerWindow.End
        switch kind {
        case 2: end = .after(try readVarying())
        case 3: end = .aligned(try readVarying())
        case 4:
            guard let unit = try readUnit() else { throw DecodingFailure("a window without a unit") }
            end = .calendar(unit)
        case 5: end = .at(try readVarying())
        default: throw DecodingFailure("unknown limits \(kind) of an account")
        }
        let (tokens, options) = (try readVarying(), CallerWindow.Options(rawValue: try read()))
        do { return try CallerWindow(tokens: tokens, end: end, options: options) } catch {
            throw DecodingFailure("\(error)")
        }
    }

    mutating func readUnit() throws(DecodingFailure) -> CalendarUnit? {
        let number: UInt8 = try read()
        guard number == 0 || CalendarUnit(rawValue: number) != nil else { throw DecodingFailure("an unknown unit") }
        return CalendarUnit(rawValue: number)
    }

    package mutating func readAccountAnswer() throws(DecodingFailure) -> AccountAnswer {
        guard let refusal = AccountAnswer.Refusal(rawValue: try read()) else {
            throw DecodingFailure("an unknown refusal")
        }
        var answer = AccountAnswer(refusal)
        answer.plan = PlanID(rawValue: try read())
        (answer.isPlanStored, answer.mayFall, answer.allowsRefusals) = (try readBool(), try readBool(), try readBool())
        (answer.time, answer.admitted, answer.counted) = (try readTime(), try read(), try read())
        guard (-2 * Quota.maximumTokens...2 * Quota.maximumTokens).contains(answer.counted) else {
            throw DecodingFailure("\(answer.counted) tokens were counted")
        }
        answer.lent = try readVarying(upTo: Quota.maximumTokens)
        answer.life = try readVarying(upTo: AccountAnswer.maximumLife)
        answer.blockedUntil = try readVarying(upTo: ByteReader.latestEnd)
        answer.windows = try readEach(limit: Quota.maximumPeriods, bytesEach: 6) {
            (reader: inout ByteReader) throws(DecodingFailure) -> AccountAnswer.Window in
            AccountAnswer.Window(
                limit: try reader.readVarying(), used: try reader.readVarying(), previousUsed: try reader.readVarying(),
                end: try reader.readVarying(upTo: ByteReader.latestEnd), length: try reader.readVarying(),
                unit: try reader.readUnit())
        }
        return answer
    }
}
