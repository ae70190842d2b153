import MillraceBasics
import MillraceLimiterCore
import TestSupport

@testable import MillraceAccounts
@testable import MillraceJudge

/// Makes seeded batches with every kind of operation that a log format has, and hashes all that they bring about.
///
/// Any change to what it draws changes the recorded hashes, so give a new kind of operation to a new format only.
struct RandomLog: ~Copyable {
    private var ledger = Ledger()
    private var random: SplitMix64
    private var format: Int
    private var digest = SipState((1, 2))
    /// The answers whose tokens may come back, and the reservations that were asked for.
    private var counted: [(request: AccountRequest, answer: AccountAnswer)] = []
    private var reservations: [(id: UInt64, permits: Int)] = []
    /// The calls that can be undone.
    private var invoked: [(call: Invoked, rule: String)] = []
    private var cursor: JournalPage.Cursor?
    private(set) var law = JournalLaw()
    /// The long period of the run. Short ones make windows end often.
    private let period: Period
    /// The most permits of one call.
    var mostPermits: Int = 3

    init(seed: UInt64, format: Int) throws {
        var random = SplitMix64(seed: seed)
        period = random.pick([
            .calendar(.month), .calendar(.month), .calendar(.day), .calendar(.minute), .duration(hour), .aligned(hour),
        ])
        (self.random, self.format) = (random, format)
        ledger.use(format: format)
        try changeRules()
    }

    /// Applies so many batches, and returns the hash so far. A table that `restarts` often goes on from its snapshot.
    mutating func run(batches: Int, restarts: Bool) throws -> UInt64 {
        for step in 1...batches {
            if random.below(70) == 0 { try changeRules() }
            moveClocks()
            apply((0...random.below(3)).flatMap { _ in operations() })
            if format >= 14 { readJournal() }
            guard step % 20 == 0 else { continue }
            if ledger.writesSnapshots { absorb(ledger.bytes) }
            if format >= 12 { absorbExports() }
            if restarts, ledger.writesSnapshots { try ledger.restart() }
        }
        var copy: SipState = digest
        return copy.finish64()
    }

    mutating func restart(from snapshot: [UInt8]) throws { try ledger.restart(from: snapshot) }

    mutating func upgrade(to format: Int) {
        self.format = format
        ledger.use(format: format)
        moveRules()
    }

    private mutating func moveClocks() {
        switch random.below(100) {
        case 0: ledger.wall += random.pick([-2 * hour, -30 * second, 5 * hour, period.length])
        case 1, 2: ledger.wait(period.length / random.pick([1, 2, 3]))
        case 3: ledger.wait(max(0, period.end(ofWindowAt: ledger.wall) - ledger.wall - second / 2))
        case 4..<40: ledger.wait(random.pick([second / 100, second / 10, second, 4 * second]))
        default: break
        }
    }

    // MARK: Rules

    private mutating func changeRules() throws {
        let rules: [Rule] = try [drawRule("api"), drawRule("team")]
        ledger.follow(random.below(12) == 0 ? [rules[0]] : rules)
        moveRules()
        ledger.table.noteChange(ofRules: ["api", "team"])
    }

    private mutating func moveRules() {
        for name in ["api", "team"] where format >= 13 {
            let hash: UInt64 = ledger.table.hash(ofRule: name)
            ledger.table.homes.move(hash, for: .rule, at: 1, isNew: true)
        }
    }

    private mutating func drawRule(_ name: String) throws -> Rule {
        var long: Period = random.below(8) == 0 ? .duration(14 * day) : period
        if long.unit == .month { long = .calendar(.month, startDay: random.pick([1, 1, 3])) }
        if format >= 15, one(in: 8) { long = .calendar(.year, startDay: 29, startMonth: random.pick([1, 2])) }
        var quotas: [Quota] = [try Quota(tokens: random.pick([150, 400]), per: long, countsRefused: one(in: 5))]
        if one(in: 3) {
            quotas.append(
                quota(
                    90,
                    format >= 12 && !quotas[0].countsRefused && one(in: 2)
                        ? .sliding(20 * second) : .aligned(9 * second)))
        }
        let plans: [Plan] = try [
            Plan(
                name: "pro", limit: rate(random.pick([9, 20]), burst: 80),
                quotas: [quota(format < 15 ? 900 : 200, long)],
                overage: format < 15 ? nil : random.pick([nil, 100, Overage.unlimited])),
            Plan(name: "lean", quotas: [quota(random.pick([0, 60]), random.pick([long, .calendar(.week)]))]),
            Plan(name: "fast", limit: rate(50, burst: 60), quotas: []), Plan(name: "free", isUnlimited: true),
        ]
        let rule: Rule = try Rule(name: name, limit: random.pick([rate(burst: 50), rate(3, burst: 40), .unlimited]))
            .with(quotas: quotas, plans: plans, blockFor: random.pick([nil, nil, nil, 5 * second]))
        guard format >= 13 else { return rule }
        let byDay: Bool = long.unit == .month && one(in: 2)
        let kept: Rule = rule.keeping(
            random.pick([nil, nil, 1, 6]), by: byDay ? .day : nil, notifyAt: random.pick([[], [20, 60]]))
        return format < 14 || one(in: 8) ? kept : kept.notifying(atCredits: 50, 0).journaling(long)
    }

    private mutating func one(in count: Int) -> Bool { random.below(count) == 0 }

    // MARK: Operations

    private mutating func operations() -> [AccountOperation] {
        if format >= 14, one(in: 6) { return invocation() }
        switch random.below(format >= 12 ? 100 : 66) {
        case 0..<40: return [.request(request(isWhole: format >= 13 && !one(in: 8)))]
        case 40..<46: return [.request(requestOfCaller())]
        case 46..<54: return giveBack()
        case 54..<65: return [change()]
        case 65:
            let asked: AccountRequest = permit(isWhole: false)
            return [.lockOut(asked.account, rule: asked.limits.rule!, key: asked.key?.array)]
        case 66..<84: return [.call(call())]
        case 84..<94: return end()
        case 94..<98: return [.plain(PlainCommands([plainCommand(), plainCommand()], room: random.pick([0, 4, 4])))]
        case 98: return [.setClock]
        default:
            if format == 13, one(in: 3) { return [.forgetWindows(until: ledger.wall - period.length)] }
            return [format >= 13 && one(in: 2) ? .forgetNotices(through: 3) : .forgetIDs(before: 100)]
        }
    }

    private mutating func key() -> String {
        random.pick(["a", "a", "a", "b", "b", "c", String(repeating: "d", count: 300)])
    }

    private mutating func permit(isWhole: Bool) -> AccountRequest {
        let (rule, key): (String, String) = (random.pick(["api", "api", "team"]), key())
        let plan: String? = one(in: 5) ? random.pick(["pro", "lean", "fast", "free"]) : nil
        var request = AccountRequest(
            account: ledger.account(key, rule: rule), limits: ledger.limits(rule: rule, plan: plan),
            cost: random.pick([0, 1, 1, 2, 7, 7, 20, 30, 45, 101, 1_000]), count: 1)
        request.key = format >= 12 && !one(in: 40) ? KeyBytes(Array(key.utf8)) : nil
        request.mayOpen = !one(in: 30)
        if isWhole { request.terms = CallTerms(range: RangeID(0)) }
        return request
    }

    private mutating func callID() -> CallID? {
        var id: CallID? = ledger.named(random.pick([1, 1, 1, 2]), id: "\(random.below(25))").id
        if one(in: 20) { id?.use = random.pick([.check, .refuse]) }
        return id
    }

    private mutating func request(isWhole: Bool) -> AccountRequest {
        var request: AccountRequest = permit(isWhole: isWhole)
        switch random.below(20) {
        case 0..<3:
            (request.want, request.count) = (random.pick([5, 40]), random.pick([0, 1, 1]))
            request.terms?.borrower = random.pick([0, 1, 2])
        case 3..<7 where isWhole: request.terms!.maximumWait = random.pick([2 * second, 20 * second])
        case 3..<7 where format >= 12: request.wait = 3 * second
        case 7, 8: request.purpose = random.pick([.charge, .charge, .giveBack, .reset])
        case 9: request.count = 4
        case 10: request.terms?.priority = .critical
        case 11: request.terms?.need = .optional
        case 12 where isWhole: request.limits = .rateOfPlan(request.limits.rule!, plan: PlanID(name: "pro"))
        case 13 where format >= 12:
            let window = try! CallerWindow(tokens: 70, end: random.pick(CallerWindow.endsInRules), options: [])
            request.limits = .windowInRule(request.limits.rule!, window)
        default: break
        }
        if format >= 12, request.count == 1, one(in: 4) { request.id = callID() }
        return request
    }

    /// A call with an attempt, an undo, progress, or the release of an automatic id.
    private mutating func invocation() -> [AccountOperation] {
        if format >= 15, one(in: 6) { return [.release([IdempotencyKey("job \(random.below(40))")!.automatic])] }
        if one(in: 3), !invoked.isEmpty, case let (call, rule) = random.pick(Array(invoked.suffix(4))) {
            return [call.undo(ledger, rule: rule)]
        }
        if format >= 16, one(in: 5), !reservations.isEmpty {
            return [.renew(reservation: random.pick(reservations).id)]
        }
        if one(in: 4), let id = reservations.last?.id {
            return [.progress(reservation: id, used: .all(random.pick([1, 7])))]
        }
        var request: AccountRequest = permit(isWhole: true)
        guard let key = request.key, request.cost > 0 else { return [] }
        let call = Invoked(
            cost: request.cost, keys: [String(decoding: key.array, as: UTF8.self)], id: "job \(random.below(40))",
            attempt: random.pick([1, 2, 3]), isAutomatic: format >= 15 && one(in: 2))
        let asked: PendingRequest = call.request(ledger) { Call(taking: $0) }
        (request.id, request.note, request.terms!.maximumWait) = (
            CallID(of: asked), asked.note, random.pick([0, 9 * second])
        )
        invoked.append((call, request.limits.rule == ledger.limits().rule ? "api" : "team"))
        return [.request(request)]
    }

    private mutating func callerWindow() -> CallerWindow {
        let ends: [CallerWindow.End] = [
            .after(5 * second), .after(5 * second), .aligned(hour), .at(ledger.wall + second),
        ]
        let options: [CallerWindow.Options] = [
            [], .isBounded, [.isBounded, .opensOnLook], [.isBounded, .extends], [.isBounded, .saturates],
            .countsRefused,
        ]
        return try! CallerWindow(tokens: 40, end: random.pick(ends), options: random.pick(options))
    }

    private mutating func requestOfCaller() -> AccountRequest {
        var request = AccountRequest(
            account: ledger.account(random.pick(["x", "y"]), rule: "caller"), limits: .window(callerWindow()),
            purpose: random.pick([.take, .take, .take, .take, .giveBack, .reset]), cost: random.pick([0, 1, 9, 25]),
            count: 1)
        request.want = random.pick([0, 0, 0, 5])
        guard format >= 13, one(in: 5) else { return request }
        request.limits = .ownRate(0, BucketTerms(rate(burst: 30), criticalReserve: 0))
        request.terms = CallTerms(range: RangeID(0))
        return request
    }

    private mutating func plainCommand() -> PlainCommand {
        let actions: [PlainCommand.Action] = [
            .read, .delete, .set(5, .always, .after(3_000), reads: false), .add(Addition(2, .after(9_000), .ifNew)),
            .expire(.after(500), []), .increment(callerWindow(), cost: 3),
        ]
        return PlainCommand(random.pick(actions), key: ledger.account(random.pick(["x", "y"]), rule: "caller"))
    }

    /// A call for up to ``mostPermits`` permits, which may be a reservation.
    private mutating func call() -> LoggedCall {
        let (isWhole, id): (Bool, CallID?) = (format >= 13 && !one(in: 8), one(in: 3) ? callID() : nil)
        let isCharge: Bool = one(in: 10)
        var parts: [Reserved.Part] = []
        var permits: [AccountRequest] = (0...random.below(mostPermits)).map { _ in
            var request: AccountRequest = permit(isWhole: isWhole)
            (request.id, request.purpose) = (id, isCharge ? .charge : .take)
            if one(in: 8) { request.terms?.need = .optional }
            parts.append(Reserved.Part(account: request.account, rule: request.limits.rule!, cost: request.cost))
            parts[parts.count - 1].limits = request.limits
            return request
        }
        guard !isCharge, !one(in: 3) else { return LoggedCall(permits) }
        var reserved = Reserved(
            id: random.next() >> 8, life: random.pick([3 * second, hour, 40 * day]), caller: 0,
            cost: parts.map(\.cost).max()!, parts: parts)
        reserved.billsProgress = format >= 14 && one(in: 3)
        if format >= 14, id != nil { permits = named(permits, asReservation: reserved) }
        reservations.append((reserved.id, parts.count))
        return LoggedCall(permits, reserving: reserved)
    }

    /// Gives a reservation's requests an id of that kind, with an attempt.
    private mutating func named(_ permits: [AccountRequest], asReservation reserved: Reserved)
        -> [AccountRequest]
    {
        let call = Invoked(cost: reserved.cost, id: "job \(random.below(40))", attempt: random.pick([nil, 1, 2]))
        let asked: PendingRequest = call.request(ledger) { Call(reserving: $0, id: reserved.id, life: reserved.life) }
        return permits.map { permit in
            var request: AccountRequest = permit
            (request.id, request.note) = (CallID(of: asked), asked.note)
            return request
        }
    }

    private mutating func end() -> [AccountOperation] {
        guard !reservations.isEmpty else { return [] }
        let at: Int = max(0, reservations.count - 1 - random.below(6))
        let (id, permits) = one(in: 6) ? reservations[at] : reservations.remove(at: at)
        let list: [Int64] = (0..<(one(in: 9) ? 2 : permits)).map { _ in random.pick([0, 0, 1, 6, 50]) }
        let actual: ActualCosts = format >= 13 && one(in: 2) ? .each(list) : .all(list[0])
        let labels: CallNote? = format >= 15 && one(in: 3) ? try! CallNote(ofCommit: [([109], [115])]) : nil
        return [.end(reservation: id, actual: actual, id: one(in: 4) ? callID() : nil, labels: labels)]
    }

    /// Ends a loan, or gives up a turn.
    private mutating func giveBack() -> [AccountOperation] {
        guard !counted.isEmpty else { return [] }
        let (request, answer) = counted.remove(at: max(0, counted.count - 1 - random.below(3)))
        let tokens: Int64 = answer.lent > 0 ? answer.lent / random.pick([1, 2, 100]) : answer.counted
        let returned = AccountReturn(tokens, of: request.account, request.limits, countedBy: answer)
        if answer.lent > 0 {
            var plain: AccountReturn = returned
            if format < 12 { (plain.earlier, plain.paid, plain.counters) = (AccountReturn.Earlier(), 0, []) }
            return [.putBack(plain)]
        }
        var part = Reserved.Part(account: request.account, rule: request.limits.rule ?? 0, cost: request.cost)
        let bucket: BucketID = request.terms == nil ? BucketID(high: 1, low: 1) : request.account
        part.rate = Reserved.Rate(bucket: bucket, range: RangeID(0), takenAt: .never, drainTime: 0)
        var turn = GivenUpTurn(
            request.terms == nil ? request.id?.key : nil, of: request.account, due: answer.firstResult)
        turn.tokens = GivenUpTurn.Tokens(
            rate: Reserved(id: UInt64(answer.time), life: 0, caller: 0, cost: request.cost, parts: [part]),
            quotas: answer.windows.isEmpty ? nil : returned)
        turn.stoppedAt = one(in: 4) ? answer.time : 0
        return [.giveUp(turn)]
    }

    private mutating func change() -> AccountOperation {
        var actions: [KeyRequest.Action] = [
            .plan("pro"), .plan("lean"), .plan("fast"), .plan(nil), .plan(nil), .block(2 * second), .block(nil),
            .grant(30),
        ]
        var alone: [KeyRequest.Action] = [.reset, .reset]
        if format >= 12 {
            actions += [
                .credit(60), .credit(200), .setCredits(0), .startDay(random.pick([nil, 5])),
                .used(40, per: period.plain),
                .used(9, per: nil), .quotas(random.pick([[], [quota(25, period.plain)]])),
                .timeZone(random.pick([nil, try! TimeZoneRules(name: "Etc/GMT-2", offset: 7_200, changes: [])])),
            ]
        }
        if format >= 13 {
            let ends: [PlanEnd.Time?] = [nil, .after(3 * second), .windowEnd, .at(ledger.wall + hour)]
            let end: PlanEnd.Time? = random.pick(ends)
            actions += [.newWindow, .credit(-20), .until(end, then: end == nil ? nil : random.pick([nil, "pro"]))]
            alone += [.refund(5), .refund(60), .refund(500), .erase]
        }
        if format >= 15 {
            actions += [.cap(nil), .cap(30), .plan("free"), .startMonth(random.pick([nil, 3]))]
            if one(in: 5) { return .change(joined(from: actions + [.erase]), by: .unknown) }
            actions += (0..<4).map { _ in .replay(lostLine()) }
        }
        if format >= 16, one(in: 12) { return .change(loadedRow(), by: .unknown) }
        let chosen: [KeyRequest.Action] =
            one(in: 3)
            ? [random.pick(alone)] : (0..<random.pick([1, 1, 1, 2, 3, 18])).map { _ in random.pick(actions) }
        var request = KeyRequest(
            rule: random.pick(["api", "api", "team"]), items: chosen.map { .init(key: Array(key().utf8), action: $0) },
            plan: one(in: 8) ? "pro" : nil)
        if format >= 12, one(in: 5) { request.idempotencyKey = IdempotencyKey("\(random.below(25))") }
        return .change(request, by: .unknown)
    }

    /// A usage with what has paid for it, as in an export.
    private mutating func loadedRow() -> KeyRequest {
        let name = Array(key().utf8)
        let actions: [KeyRequest.Action] = [
            .used(random.pick([60, 400]), per: period.plain),
            .paid(random.pick([0, 35]), by: .credits, per: period.plain),
            .paid(random.pick([0, 20]), by: .overage, per: period.plain),
        ]
        return KeyRequest(rule: "api", items: actions.map { KeyRequest.Item(key: name, action: $0) })
    }

    /// Changes of one key under both rules.
    private mutating func joined(from actions: [KeyRequest.Action]) -> KeyRequest {
        let name = Array(key().utf8)
        return KeyRequest(
            together: ["api", "team"].map {
                KeyRequest(rule: $0, items: [.init(key: name, action: random.pick(actions))])
            })
    }

    private mutating func lostLine() -> LostLine {
        var line = LostLine(window: ledger.table.clock.time - random.pick([0, 0, 1, 2, 3, 9]) * period.length / 2)
        line.window = max(0, line.window)
        (line.tokens, line.credits) = (random.pick([0, 7, 90, 300, -7, -90]), random.pick([0, 0, -7, -90, 7]))
        line.row = random.pick([.ofPresentPlan, .ofPlan(nil), .ofPlan("pro"), .ofPlan("lean"), .ofPlan("free")])
        line.at = one(in: 2) ? line.window : nil
        guard format >= 16, one(in: 2) else { return line }
        let end: Int64 = line.window + random.pick([1, 4, 16, 16]) * period.length / 16
        line.details = JournalLine.Row(start: line.window, end: end, limit: random.pick([nil, 0, 100, 1_000]))
        line.details?.leftAt = one(in: 3) ? line.window + 1 : nil
        line.details?.overage = random.pick([0, 0, 7, 90, -7])
        line.details?.fromCredits = random.pick([0, -line.credits, 7])
        line.details?.granted = random.pick([0, 0, 0, 50, -50])
        line.beginsWindows = one(in: 3)
        return line
    }

    // MARK: Hashing

    private mutating func apply(_ operations: [AccountOperation]) {
        let batch = AccountBatch(
            proposer: Ledger.process, number: ledger.index + 1, after: ledger.index, operations: operations)
        var writer = ByteWriter()
        func note(_ answer: AccountAnswer, to request: AccountRequest?) {
            writer.write(answer)
            writer.write(answer.firstResult)
            guard let request,
                answer.lent > 0
                    || answer.admitted > 0 && request.purpose == .take && request.wait + (answer.rate?.dueIn ?? 0) > 0
            else { return }
            counted.append((request, answer))
        }
        for (operation, outcome) in zip(operations, ledger.apply(batch)!) {
            switch outcome {
            case .answer(let answer):
                if case .request(let request) = operation { note(answer, to: request) } else { note(answer, to: nil) }
            case .call(let outcome):
                guard case .call(let call) = operation else { preconditionFailure("only a call has such an outcome") }
                for (request, answer) in zip(call.permits, outcome.permits) { note(answer, to: request) }
                guard let result = outcome.reservation else { break }
                var word = AccountAnswer(result)
                word.admitted = result == .admitted ? 1 : 0
                note(word, to: nil)
            case .changed(.refused): writer.write("refused")
            case .changed(let answer): writer.write(answer)
            case .ended(let ended):
                if let ended { writer.write(ended.reserved) }
                for result in ended?.results ?? [] { writer.write(result.firstResult) }
            case .notEnded(.notOpen(let end)): writer.write(end?.rawValue ?? 0)
            case .notEnded(.wrongLength(let permits)): writer.write(Int64(permits))
            case .notEnded(.replayed(let results)): for result in results { writer.write(result.firstResult) }
            case .notEnded(.expired(let billed)), .progressed(.noted(let billed)): writer.write("\(billed)")
            case .undone(let outcome): writer.write(outcome.rawValue)
            case .notEnded(.tooManyLabels): writer.write("too many labels")
            case .renewed(let left): writer.write(left)
            case .progressed, .journal: writer.write("other")
            case .plain(let results):
                for result in results { writer.write("\([result.number, result.left, result.other]) \(result.isDone)") }
            case .unheard: preconditionFailure("each batch is answered")
            }
        }
        absorb(writer.bytes)
    }

    /// Lines stay unacknowledged, so snapshots have them too.
    private mutating func readJournal() {
        guard case .page(let page) = ledger.table.journal.page(after: cursor, top: .max, in: 1) else { return }
        cursor = page.next
        let exports: [(rule: String, keys: [KeyPage.Entry])] = ledger.rules.map { ($0.name, export(of: $0)) }
        for (rule, keys) in exports { for key in keys { law.noteWindows(of: key, under: rule) } }
        for entry in page.entries { law.read(entry) }
        for key in exports[0].keys { law.check(key, rows: key.usage, of: "api") }
    }

    /// The rows of the journal's period.
    private func export(of rule: Rule) -> [KeyPage.Entry] {
        var query = KeyQuery()
        (query.usage, query.per) = (.since(0), rule.bookkeeping.journal)
        guard query.per != nil, case .listed(let page) = ledger.table.page(query, ofRule: rule.name) else { return [] }
        return page.keys
    }

    private mutating func absorbExports() {
        var (query, writer) = (KeyQuery(), ByteWriter())
        query.usage = format >= 13 ? .since(0) : .previous
        guard case .listed(let page) = ledger.table.page(query, ofRule: "api") else { return }
        for row in page.keys.flatMap(\.usage) {
            writer.write("\([row.start, row.end, row.used, row.fromCredits, row.limit ?? -1]) \(row.isFinal)")
            writer.write(row.plan ?? "")
        }
        absorb(writer.bytes)
    }

    private mutating func absorb(_ bytes: [UInt8]) { digest.absorb(UInt64(CRC32C.checksum(bytes))) }
}
