import MillraceBasics

/// What a rule keeps of its keys' usage, and when it tells of it. Only log format 13 has these settings.
public struct Bookkeeping: Hashable, Sendable {
    /// How many ended windows are kept. Nil means 3 for periods of a week or more, and 1 for shorter ones.
    public let keepWindows: Int?
    /// Also counts each day, without a limit. Days are kept as long as the windows of the rule's longest period.
    public let usageBy: CalendarUnit?
    /// The percentages of a quota at which a key gets a ``Notice``, in ascending order.
    public let notifyAt: [Int]

    /// The settings of a rule that names none.
    public static let standard: Bookkeeping = try! Bookkeeping()
    /// The maximum of ``keepWindows``.
    public static let maximumWindows: Int = 400
    /// The percentages that ``notifyAt`` may have.
    public static let percentages: ClosedRange<Int> = 1...1_000
    /// The maximum number of percentages in ``notifyAt``.
    public static let maximumShares: Int = 16

    /// Throws if a number is out of range, or if a percentage comes twice.
    public init(keepWindows: Int? = nil, usageBy: CalendarUnit? = nil, notifyAt: [Int] = []) throws(RuleError) {
        if let keepWindows, !(1...Bookkeeping.maximumWindows).contains(keepWindows) {
            throw RuleError("'keepWindows' must be from 1 to \(Bookkeeping.maximumWindows), not \(keepWindows)")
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

    /// How long after its end a window of this period is kept, in nanoseconds.
    package func span(of period: Period) -> Int64 {
        period.span(ofWindows: keepWindows ?? (period.length >= Period.calendar(.week).length ? 3 : 1))
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(UInt16(keepWindows ?? 0))
        writer.write(usageBy?.rawValue ?? 0)
        writer.write(each: notifyAt) { $0.write(UInt16($1)) }
    }

    init(from reader: inout ByteReader) throws(DecodingFailure) {
        let (windows, unit): (UInt16, UInt8) = try (reader.read(), reader.read())
        let shares: [Int] = try reader.readEach(limit: Bookkeeping.maximumShares, bytesEach: 2) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Int in Int(try reader.read(UInt16.self))
        }
        let count: Int? = windows == 0 ? nil : Int(windows)
        guard unit == 0 || unit == CalendarUnit.day.rawValue, shares == shares.sorted(),
            let read = try? Bookkeeping(
                keepWindows: count, usageBy: CalendarUnit(rawValue: unit), notifyAt: shares),
            read != .standard
        else { throw DecodingFailure("an invalid keepWindows, usageBy or notifyAt") }
        self = read
    }
}
