package import MillraceLimiterCore

/// What clients have sent that Millrace does not have. Some libraries hide the error and admit everybody, so operators
/// must hear of it.
package struct UnsupportedRequests: Sendable {
    /// The most important one comes first.
    package enum Kind: Comparable, Sendable {
        case script, arguments, value, key, command
    }

    package struct Entry: Sendable {
        package let kind: Kind
        /// A digest, or the name of a command or a known script.
        package let name: String
        /// The first client that sent it. Both texts have only characters that are harmless anywhere.
        package let client: String
        package fileprivate(set) var count: UInt64 = 0
        fileprivate var lastSeen: ClockTime
        /// When it is reported; nil afterwards.
        fileprivate var due: ClockTime?

        /// For operators.
        package var text: String {
            let what: String =
                switch kind {
                case .script: "the unknown script \(name)"
                case .arguments: "wrong arguments for the script '\(name)'"
                case .value: "a value for '\(name)' that is not an integer"
                case .key: "a key for '\(name)' that is too long"
                case .command: "the unknown command '\(name)'"
                }
            return "\(what) from \(client)"
        }
    }

    private var entries: [Entry] = []
    /// The requests for which the list had no room.
    package private(set) var unlisted: UInt64 = 0
    /// The kinds that have ever lacked room, and how many of them are reported.
    private var fullKinds: [Kind] = []
    private var reportedFullKinds: Int = 0

    package static let maximumPerKind: Int = 16
    package static let maximumShown: Int = 8
    /// How long an entry is shown and keeps its place after its last request, in nanoseconds.
    package static let memory: Int64 = 600_000_000_000
    /// A client that gets `NOSCRIPT` usually sends the text next, which may well be recognised.
    private static let timeForText: Int64 = 1_000_000_000

    package init() {}

    package var reported: [Entry] { entries.filter { $0.due == nil } }

    /// The newest of those that were sent lately, and the number of the others. Kinds take turns, so none is hidden.
    package func shown(at now: ClockTime) -> (entries: [Entry], more: Int) {
        let recent: [Entry] = reported.filter { now - $0.lastSeen < Self.memory }
        let turns: [Int] = recent.indices.map { i in recent[i...].count(where: { $0.kind == recent[i].kind }) }
        let order: [Int] = recent.indices.sorted { (turns[$0], recent[$0].kind) < (turns[$1], recent[$1].kind) }
        let shown: [Entry] = order.prefix(Self.maximumShown).map { recent[$0] }
        return (shown, recent.count - shown.count)
    }

    mutating func note(_ kind: Kind, _ given: String, client: String, awaitsText: Bool, now: ClockTime) {
        let name: String = Self.harmless(given.utf8.prefix(40))
        var at: Int? = entries.firstIndex { $0.kind == kind && $0.name == name }
        if at == nil {
            if entries.count(where: { $0.kind == kind }) >= Self.maximumPerKind {
                guard let old = entries.firstIndex(where: { $0.kind == kind && now - $0.lastSeen >= Self.memory })
                else {
                    unlisted += awaitsText ? 0 : 1
                    if !fullKinds.contains(kind) { fullKinds.append(kind) }
                    return
                }
                entries.remove(at: old)
            }
            at = entries.count
            let client: String = Self.harmless(client.utf8.prefix(120))
            entries.append(Entry(kind: kind, name: name, client: client, lastSeen: now, due: now + Self.timeForText))
        }
        (entries[at!].count, entries[at!].lastSeen) = (entries[at!].count + 1, now)
        if !awaitsText, entries[at!].due != nil { entries[at!].due = now }
    }

    /// The text of a script has come, and is one that Millrace can answer.
    mutating func recognised(_ digest: String) { entries.removeAll { $0.kind == .script && $0.name == digest } }

    /// The entries to write to the log. Each comes once.
    package mutating func takeNew(now: ClockTime) -> [Entry] {
        entries.indices.compactMap { i in
            guard let due = entries[i].due, due <= now else { return nil }
            entries[i].due = nil
            return entries[i]
        }
    }

    /// The kinds for which the list had no room, to write to the log. Each comes once.
    mutating func takeFullKinds() -> [Kind] {
        defer { reportedFullKinds = fullKinds.count }
        return Array(fullKinds.dropFirst(reportedFullKinds))
    }

    private static func harmless(_ text: some Sequence<UInt8>) -> String {
        String(
            decoding: text.map { (0x20...0x7E).contains($0) && !#""\<>"#.utf8.contains($0) ? $0 : 0x3F }, as: UTF8.self)
    }
}
