import MillraceRuleFiles
import NIOCore

/// Writes JSON into a buffer. Fields appear in the order in which they are added.
struct JSONText {
    private(set) var buffer = ByteBuffer()
    private var isFirst = true

    mutating func object(_ body: (inout JSONText) -> Void) {
        buffer.writeStaticString("{")
        isFirst = true
        body(&self)
        buffer.writeStaticString("}")
        isFirst = false
    }

    mutating func array<Items: Sequence>(_ items: Items, _ body: (inout JSONText, Items.Element) -> Void) {
        buffer.writeStaticString("[")
        isFirst = true
        for item in items {
            separate()
            body(&self, item)
        }
        buffer.writeStaticString("]")
        isFirst = false
    }

    private mutating func separate() {
        if !isFirst { buffer.writeStaticString(",") }
        isFirst = false
    }

    /// Begins a field. Write its value next.
    mutating func name(_ name: String) {
        separate()
        buffer.writeString(RuleFile.quoted(name))
        buffer.writeStaticString(":")
    }

    mutating func raw(_ json: String) { buffer.writeString(json) }

    mutating func field(_ name: String, raw json: String) {
        self.name(name)
        raw(json)
    }

    mutating func field(_ name: String, _ text: String) { field(name, raw: RuleFile.quoted(text)) }

    mutating func field(_ name: String, _ number: some BinaryInteger) { field(name, raw: String(number)) }

    /// Adds a list of numbers, or else the only one of them.
    mutating func field(_ name: String, _ numbers: [Int64], asList: Bool) {
        guard asList else { return field(name, numbers[0]) }
        self.name(name)
        array(numbers) { $0.raw(String($1)) }
    }

    mutating func field(_ name: String, _ flag: Bool) { field(name, raw: flag ? "true" : "false") }

    /// Adds a number. JSON has no infinities, so they become 0.
    mutating func field(_ name: String, _ number: Double) { field(name, raw: number.isFinite ? "\(number)" : "0") }
}
