import MillraceBasics

/// What a rule keeps of its keys' usage, and when it tells of it.
public struct Bookkeeping: Hashable, Sendable {
    /// How many ended windows are kept. With nil, ``usualSpan(of:)`` says how long they are. For 0, see
    /// ``billsNobody``.
    public let keepWindows: Int?
    /// Also counts each day, without a limit. Days are kept as long as the windows of the rule's longest period.
    public let usageBy: CalendarUnit?
    /// The percentages of a quota at which a key gets a ``Notice``, in ascending order.
    public let notifyAt: [Int]
    /// The balances of credits at which a key gets one, in descending order.
    public private(set) var notifyAtCredits: [Int64] = []
    /// The period whose usage the ``JournalLine``s explain, as its user has named it; nil if the rule has no journal.
    public private(set) var journal: Period?

    /// The settings of a rule that names none.
    public static let standard: Bookkeeping = try! Bookkeeping()
    /// The maximum of ``keepWindows``.
    public static let maximumWindows: Int = 400
    /// The percentages that ``notifyAt`` may have.
    public static let percentages: ClosedRange<Int> = 1...1_000
    /// The maximum number of percentages in ``notifyAt``, and of balances in ``notifyAtCredits``.
    public static let maximumShares: Int = 16

    /// Throws if a number is out of range, or if a percentage comes twice.
    public init(keepWindows: Int? = nil, usageBy: CalendarUnit? = nil, notifyAt: [Int] = []) throws(RuleError) {
        if let keepWindows, !(0...Bookkeeping.maximumWindows).contains(keepWindows) {
            throw RuleError("'keepWindows' must be from 0 to \(Bookkeeping.maximumWindows), not \(keepWindows)")
        }
        if let usageBy, usageBy != .day { throw RuleError("'usageBy' can only be day, not \(usageBy.name)") }
        if let odd = notifyAt.first(where: { !Bookkeeping.percentages.contains($0) }) {
            throw RuleError("a share in 'notifyAt' must be from 1% to 1000%, not \(odd)%")
        }
        guard notifyAt.count <= Bookkeeping.maximumShares else {
            throw RuleError("'notifyAt' can have \(Bookkeeping.maximumShares) shares, not \(notifyAt.count)")
        }
        guard Set(notifyAt).count == notifyAt.count else { throw RuleError("'notifyAt' has a share twice: keep one") }
        (self.keepWindows, self.usageBy, self.notifyAt) = (keepWindows, usageBy, notifyAt.sorted())
    }

    /// The same with other ``notifyAtCredits``. Throws if a balance is out of range, or comes twice.
    public func notifying(atCredits levels: [Int64]) throws(RuleError) -> Bookkeeping {
        if let odd = levels.first(where: { !(0...Quota.maximumTokens).contains($0) }) {
            throw RuleError("a balance in 'notifyAtCredits' must be from 0 to \(Quota.maximumTokens), not \(odd)")
        }
        guard levels.count <= Bookkeeping.maximumShares else {
            throw RuleError("'notifyAtCredits' can have \(Bookkeeping.maximumShares) balances, not \(levels.count)")
        }
        guard Set(levels).count == levels.count else {
            throw RuleError("'notifyAtCredits' has a balance twice: keep one")
        }
        var new: Bookkeeping = self
        new.notifyAtCredits = levels.sorted(by: >)
        return new
    }

    /// The same with another ``journal``. The rule checks that it has this period.
    public func journaling(_ period: Period?) -> Bookkeeping {
        var new: Bookkeeping = self
        // A rules file names a period only by its unit or its length.
        new.journal = if case .aligned(let length)? = period { .duration(length) } else { period?.plain }
        return new
    }

    /// Whether it says `keepWindows: 0`. Then no usage holds up a change of the rule, and no refusal asks for credits.
    public var billsNobody: Bool { keepWindows == 0 }

    package var hasNotices: Bool { !notifyAt.isEmpty || !notifyAtCredits.isEmpty }

    /// Whether it has settings that the short encoding lacks.
    private var needsLongEncoding: Bool { !notifyAtCredits.isEmpty || journal != nil }

    /// How long after its end a window of this period is kept at least, in nanoseconds. The windows of visitors, who
    /// get no invoice, are kept no longer. The last window always stays, since tokens may still come back to it.
    package func span(of period: Period) -> Int64 {
        period.span(ofWindows: max(1, keepWindows ?? (period.length >= Period.calendar(.week).length ? 3 : 1)))
    }

    /// How long the windows of customers are kept at least: a year's invoices can be written again, and a month's days
    /// can be billed in the next one.
    package func usualSpan(of period: Period) -> Int64 {
        let day: Int64 = Period.calendar(.day).length
        return keepWindows != nil || period.length < day ? 0 : period.length < 7 * day ? 40 * day : 400 * day
    }

    /// In the byte of `usageBy`, it says that `notifyAtCredits` and `journal` follow.
    private static let hasMore: UInt8 = 0x80
    /// How `keepWindows: 0` is stored. A stored 0 means that the rule lacks the field.
    private static let noWindows: UInt16 = .max

    func encode(into writer: inout ByteWriter) {
        writer.write(billsNobody ? Bookkeeping.noWindows : UInt16(keepWindows ?? 0))
        writer.write((usageBy?.rawValue ?? 0) | (needsLongEncoding ? Bookkeeping.hasMore : 0))
        writer.write(each: notifyAt) { $0.write(UInt16($1)) }
        guard needsLongEncoding else { return }
        writer.write(each: notifyAtCredits) { $0.write($1) }
        writer.write(journal != nil)
        if let journal { writer.write(plain: journal) }
    }

    init(from reader: inout ByteReader) throws(DecodingFailure) {
        let (windows, bits): (UInt16, UInt8) = try (reader.read(), reader.read())
        let shares: [Int] = try reader.readEach(limit: Bookkeeping.maximumShares, bytesEach: 2) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Int in Int(try reader.read(UInt16.self))
        }
        let (unit, hasMore): (UInt8, Bool) = (bits & ~Bookkeeping.hasMore, bits & Bookkeeping.hasMore != 0)
        var levels: [Int64] = []
        for _ in 0..<(hasMore ? try reader.readCount(limit: Bookkeeping.maximumShares, bytesEach: 8) : 0) {
            levels.append(try reader.read())
        }
        var journal: Period?
        if hasMore, try reader.readBool() { journal = try reader.readPlainPeriod() }
        let kept: Int? = windows == 0 ? nil : windows == Bookkeeping.noWindows ? 0 : Int(windows)
        guard unit == 0 || unit == CalendarUnit.day.rawValue, shares == shares.sorted(),
            let read = try? Bookkeeping(keepWindows: kept, usageBy: CalendarUnit(rawValue: unit), notifyAt: shares)
                .notifying(atCredits: levels).journaling(journal),
            read != .standard, read.notifyAtCredits == levels, hasMore == read.needsLongEncoding
        else { throw DecodingFailure("an invalid keepWindows, usageBy, notifyAt, notifyAtCredits or journal") }
        self = read
    }
}
