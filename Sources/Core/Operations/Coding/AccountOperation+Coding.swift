package import MillraceBasics
package import MillraceLimiterCore

// The encoding of operations, for log entries and for the messages of embedded clients.
//
// A call is a run of records with the same number: one for each permit, and then one for its reservation. Only this
// file knows of such numbers.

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

/// The operations of the records that were read so far.
private struct OperationList {
    private var operations: [AccountOperation] = []
    /// Those of the call that the next record may continue, and that call's number.
    private var permits: [AccountRequest] = []
    private var number: UInt32 = 0

    init(records: Int) { operations.reserveCapacity(records) }

    @inline(__always)
    mutating func add(_ operation: consuming AccountOperation) {
        endCall()
        operations.append(operation)
    }

    mutating func add(_ permit: consuming AccountRequest, toCall number: UInt32) {
        if number != self.number { endCall() }
        self.number = number
        // Most calls have two permits.
        if permits.isEmpty { permits.reserveCapacity(2) }
        permits.append(permit)
    }

    mutating func add(_ reserved: Reserved, toCall number: UInt32) {
        if number != self.number { endCall() }
        operations.append(.call(LoggedCall(permits.takeAll(), reserving: reserved)))
    }

    mutating func finish() -> [AccountOperation] {
        endCall()
        return operations.takeAll()
    }

    @inline(__always)
    private mutating func endCall() {
        if !permits.isEmpty { operations.append(.call(LoggedCall(permits.takeAll()))) }
    }
}

extension AccountReturn {
    fileprivate var hasShortEncoding: Bool { counters.isEmpty && earlier == Earlier() && paid == 0 }
}

extension ByteWriter {
    package mutating func write(_ operations: [AccountOperation]) {
        let start: Int = count
        var records: UInt32 = 0
        write(records)
        operations.span.forEachInPlace { write($1, counting: &records) }
        patch(records, at: start)
    }

    @inline(__always)
    private mutating func write(_ request: borrowing AccountRequest, inCall number: UInt32?) {
        if request.note != nil {
            write(UInt8(23))
            CallNote.write(request.note, into: &self)
        }
        if let terms = request.terms {
            write(UInt8(15))
            terms.encode(into: &self)
        }
        var parts: RequestParts = request.mayOpen ? [] : .noRoom
        if number != nil { parts.insert([.isNew, .call]) }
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
        if let number { write(number) }
        if let key = request.key { write(key) }
        request.id?.encode(into: &self)
        if request.wait > 0 { write(varying: request.wait - 1) }
    }

    private mutating func write(_ operation: AccountOperation, counting records: inout UInt32) {
        records += 1
        switch operation {
        case .request(let request): write(request, inCall: nil)
        case .call(let call):
            let number: UInt32 = records
            records = records + UInt32(call.records) - 1
            call.permits.span.forEachInPlace { write($1, inCall: number) }
            guard let reserved = call.reservation else { return }
            write(UInt8(reserved.billsProgress ? 19 : 5))
            write(reserved)
            write(number)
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
        case .end(let id, let actual, let call, let labels):
            if labels != nil {
                write(UInt8(27))
                CallNote.write(labels, into: &self)
            }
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
        case .renew(let id):
            write(UInt8(28))
            write(id)
        case .undo(let undo):
            write(UInt8(21))
            undo.encode(into: &self)
        case .withdraw(let withdrawal):
            write(UInt8(31))
            withdrawal.encode(into: &self)
        case .acknowledge(let last, let reader):
            write(UInt8(reader == JournalChange.defaultReader ? 22 : 24))
            write(last)
            if reader != JournalChange.defaultReader { write(reader) }
        case .changeJournal(let change):
            write(UInt8(25))
            change.encode(into: &self)
        case .release(let ids):
            write(UInt8(26))
            write(automatic: ids)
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

    package mutating func write(automatic ids: [IdempotencyKey]) { write(each: ids) { $0.write($1.high) } }

    package mutating func write(_ returned: AccountReturn) {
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
}

extension ByteReader {
    package mutating func readAccountOperations() throws(DecodingFailure) -> [AccountOperation] {
        let count: Int = try readCount(limit: AccountOperation.maximumPerBatch, bytesEach: 1)
        var list = OperationList(records: count)
        for _ in 0..<count {
            switch try read(UInt8.self) {
            case let kind where RequestParts.areValid(kind): try readRequest(kind: kind, terms: nil, into: &list)
            case let first where first == 15 || first == 23:
                let note: CallNote? = first == 23 ? try CallNote.read(from: &self) : nil
                var kind: UInt8 = note == nil ? first : try read()
                let terms: CallTerms? = kind == 15 ? try CallTerms(from: &self) : nil
                if terms != nil { kind = try read() }
                guard RequestParts.areValid(kind) else {
                    throw DecodingFailure("the terms of a call without its request")
                }
                try readRequest(kind: kind, terms: terms, note: note, into: &list)
            case let kind where kind == 5 || kind == 19:
                var reserved: Reserved = try readReserved()
                reserved.billsProgress = kind == 19
                list.add(reserved, toCall: try read())
            case let kind: list.add(try readOperation(kind: kind))
            }
        }
        return list.finish()
    }

    private mutating func readOperation(kind: UInt8) throws(DecodingFailure) -> AccountOperation {
        switch kind {
        case 2, 13: return .putBack(try readReturn(kind: kind))
        case 3: return .lockOut(try readBucketID(), rule: try read())
        case 4: return .change(try readKeyRequest(), by: try readOrigin())
        case 20: return .progress(reservation: try read(), used: try ActualCosts(from: &self, isList: try readBool()))
        case 28: return .renew(reservation: try read())
        case 21: return .undo(try Undo(from: &self))
        case 22: return .acknowledge(through: try read())
        case 24: return try .acknowledge(through: read(), reader: readString(limit: JournalChange.maximumNameLength))
        case 25: return .changeJournal(try JournalChange(from: &self))
        case 26: return .release(try readAutomaticIDs())
        case 31: return .withdraw(try Withdrawal(from: &self))
        case 6, 16: return try readEnd(kind: kind, labels: nil)
        case 27:
            guard let labels = try CallNote.read(from: &self), case let end = try read(UInt8.self),
                end == 6 || end == 16
            else { throw DecodingFailure("the labels of a commit without that commit") }
            return try readEnd(kind: end, labels: labels)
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
        default: throw DecodingFailure("an unknown operation \(kind) on accounts")
        }
    }

    private mutating func readEnd(kind: UInt8, labels: CallNote?) throws(DecodingFailure) -> AccountOperation {
        .end(
            reservation: try read(), actual: try ActualCosts(from: &self, isList: kind == 16),
            id: try readBool() ? CallID(from: &self) : nil, labels: labels)
    }

    @inline(__always)
    private mutating func readRequest(
        kind: UInt8, terms: CallTerms?, note: CallNote? = nil, into list: inout OperationList
    ) throws(DecodingFailure) {
        let (account, limits) = (try readBucketID(), try readAccountLimits())
        guard let purpose = Purpose(rawValue: try read()) else { throw DecodingFailure("an unknown purpose") }
        let mayDrain: Bool = try readBool()
        var request = AccountRequest(
            account: account, limits: limits, purpose: purpose, cost: try readVarying(upTo: Quota.maximumTokens),
            count: UInt32(try readVarying(upTo: Int64(AccountRequest.maximumCount))))
        (request.want, request.mayDrain, request.mayOpen) = (try readVarying(), mayDrain, kind % 2 == 0)
        let parts = RequestParts(rawValue: kind)
        (request.needsLog, request.terms, request.note) = (parts.contains(.needsLog), terms, note)
        let number: UInt32? = parts.contains(.call) ? try read(UInt32.self, otherThan: 0) : nil
        if parts.contains(.key) { request.key = try readKey() }
        if parts.contains(.id) { request.id = try CallID(from: &self) }
        if parts.contains(.wait) { request.wait = try readVarying(upTo: Rule.maximumDelay - 1) + 1 }
        if let number { list.add(request, toCall: number) } else { list.add(.request(request)) }
    }

    package mutating func readAutomaticIDs() throws(DecodingFailure) -> [IdempotencyKey] {
        try readEach(limit: AccountOperation.maximumReleased, bytesEach: 8) {
            (reader: inout ByteReader) throws(DecodingFailure) -> IdempotencyKey in
            IdempotencyKey(automatic: try reader.read())
        }
    }

    package mutating func readReturn(kind: UInt8) throws(DecodingFailure) -> AccountReturn {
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

    package mutating func readCounters() throws(DecodingFailure) -> [UInt64] {
        try readEach(limit: Quota.maximumPeriods, bytesEach: 8) {
            (reader: inout ByteReader) throws(DecodingFailure) -> UInt64 in try reader.read()
        }
    }
}
