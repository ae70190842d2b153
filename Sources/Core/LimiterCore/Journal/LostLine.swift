package import MillraceBasics

/// The figures of a line that a restore has lost, and that is to be put back. Times are nanoseconds since 1970.
public struct LostLine: Hashable, Sendable {
    /// The row of its window that gets the tokens.
    public enum Row: Hashable, Sendable {
        /// Nil for the rule's own limits.
        case ofPlan(String?)
        case ofPresentPlan
    }

    /// A time in its window of the journal's period.
    public var window: Int64
    /// When its call was made. Without that, shorter periods than the journal's do not count it.
    public var at: Int64?
    public var row: Row = .ofPresentPlan
    /// The changes of the row's usage, and of the key's balance.
    public var tokens: Int64 = 0
    public var credits: Int64 = 0
    /// What the new line says of the call.
    public var note: CallNote?
    /// The dates, the limit and the payers of its row. Without them, the key's present terms decide those.
    public var details: JournalLine.Row?
    /// Whether a request or a planned end has begun its window, and with it those of the key's other periods.
    public var beginsWindows: Bool = false

    /// The maximum number in a request.
    public static let maximumCount: Int = 1_000
    /// A time that is up to so much ahead of the cluster's clock means the present: another cluster has written it.
    package static let greatestLead: Int64 = 60_000_000_000

    public init(window: Int64) { self.window = window }

    /// The plan that it names.
    package var plan: String? { if case .ofPlan(let name) = row { name } else { nil } }

    /// The size of its encoding at most.
    var byteCount: Int {
        48 + (plan?.utf8.count ?? 0) + (note?.byteCount ?? 0) + (details == nil ? 0 : JournalLine.Row.maximumBytes)
    }

    /// Why no rule can take it; nil if there is no such reason.
    var fault: String? {
        let changes: [Int64] = [tokens, credits] + (details.map { [$0.overage, $0.fromCredits, $0.granted] } ?? [])
        guard changes.allSatisfy({ $0.magnitude <= Quota.maximumTokens }) else {
            return "a line can change up to \(Quota.maximumTokens) tokens and credits"
        }
        let times: [Int64] = [window, at ?? 0] + (details.map { [$0.start, $0.end, $0.leftAt ?? 0] } ?? [])
        guard times.allSatisfy((0...Period.latestTime).contains) else {
            return "a line's times must be from 1970 to 2116"
        }
        guard let details else { return beginsWindows ? "a line that begins a window needs 'windowEnd'" : nil }
        guard details.start < details.end else { return "a line's window must end after its start" }
        guard (0...2 * Quota.maximumTokens).contains(details.limit ?? 0) else {
            return "a row's limit must be from 0 to \(2 * Quota.maximumTokens) tokens"
        }
        return nil
    }

    package func encode(into writer: inout ByteWriter) {
        for number in [window, at ?? -1, tokens, credits] { writer.write(number) }
        writer.write(UInt8(row == .ofPresentPlan ? 0 : 1) | (details == nil ? 0 : 2) | (beginsWindows ? 4 : 0))
        writer.write(plan ?? "")
        CallNote.write(note, into: &writer)
        details?.encode(into: &writer, window: window)
    }

    package init(from reader: inout ByteReader) throws(DecodingFailure) {
        window = try reader.read()
        if case let time = try reader.read(Int64.self), time != -1 { at = time }
        (tokens, credits) = try (reader.read(), reader.read())
        let parts: Int64 = try reader.readVarying(upTo: 7)
        let name: String = try reader.readString(limit: Rule.maximumNameLength)
        if parts & 1 != 0 { row = .ofPlan(name.isEmpty ? nil : name) }
        note = try CallNote.read(from: &reader)
        if parts & 2 != 0 { details = try JournalLine.Row(from: &reader, window: window) }
        beginsWindows = parts & 4 != 0
    }
}

extension KeyRequest.Action {
    /// Whether it puts a line back with its ``LostLine/details``, which needs log format 16.
    package var replaysRow: Bool { if case .replay(let line) = self { line.details != nil } else { false } }
}
