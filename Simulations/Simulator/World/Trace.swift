import MillraceBasics

/// The events of a run. They are always hashed. They are kept only on request.
///
/// The hash is FNV-1a over every event's time, kind, node and numbers: equal hashes mean equal runs.
package struct Trace: Sendable {
    package struct Event: Sendable {
        package var time: Int64
        package var kind: String
        package var node: Int?
        /// Numbers and texts with their names, in the order of the output.
        package var fields: [(String, Value)]
    }

    package enum Value: Sendable {
        case int(Int64)
        case text(String)
        case bool(Bool)
    }

    private var hasher = FNV1a()
    package var hash: UInt64 { hasher.value }
    package private(set) var count = 0
    package private(set) var events: [Event] = []
    let keeps: Bool
    /// Whether it keeps at least the events that are not minor.
    private let keepsOutline: Bool

    init(keeps: Bool, keepsOutline: Bool = false) { (self.keeps, self.keepsOutline) = (keeps, keepsOutline) }

    private func hasRoom(for kind: StaticString) -> Bool {
        (keeps || keepsOutline && !Trace.isMinor("\(kind)")) && events.count < Trace.maximumKept
    }

    /// Whether there are too many events of this kind to list them. Requests are drawn and counted instead.
    package static func isMinor(_ event: String) -> Bool {
        switch event {
        case "admit", "admit-owed", "charged", "give-back", "refuse", "unavailable", "proposal", "commit": true
        case "quota", "quota-return", "admit-probe", "permits", "no-permits", "slot": true
        default: false
        }
    }

    /// The maximum number of kept events. The others are only counted and hashed.
    package static let maximumKept = 5_000_000

    /// Adds an event. The fields in `details` are kept but not hashed.
    mutating func note(
        _ kind: StaticString, at time: Int64, node: Int? = nil, _ fields: [(String, Value)] = [],
        details: @autoclosure () -> [(String, Value)] = []
    ) {
        count += 1
        fold(UInt64(bitPattern: time))
        kind.withUTF8Buffer { for byte in $0 { fold(UInt64(byte)) } }
        fold(UInt64(bitPattern: Int64(node ?? -1)))
        for (_, value) in fields {
            switch value {
            case .int(let number): fold(UInt64(bitPattern: number))
            case .text(let text): for byte in text.utf8 { fold(UInt64(byte)) }
            case .bool(let flag): fold(flag ? 1 : 0)
            }
        }
        guard hasRoom(for: kind) else { return }
        events.append(Event(time: time, kind: "\(kind)", node: node, fields: fields + details()))
    }

    /// Adds an event only for readers. It is neither hashed nor counted, because it follows from others.
    mutating func annotate(_ kind: StaticString, at time: Int64, _ fields: [(String, Value)]) {
        guard hasRoom(for: kind) else { return }
        events.append(Event(time: time, kind: "\(kind)", node: nil, fields: fields))
    }

    /// Adds a number to the hash without an event.
    mutating func fold(_ number: UInt64) { hasher.combine(number) }
}
