import MillraceBasics
import MillraceLimiterCore

/// A node's question which of some rules have had calls lately, or another node's answer.
struct RuleUseMessage: Equatable {
    enum Kind: UInt8 { case question, answer }

    let kind: Kind
    let number: UInt64
    let rules: [String]

    /// The first byte of these messages. No other message between nodes begins with it.
    private static let format: UInt8 = 0x55

    static func isOne(_ bytes: ArraySlice<UInt8>) -> Bool { bytes.first == format }

    var bytes: [UInt8] {
        var writer = ByteWriter()
        writer.write(RuleUseMessage.format)
        writer.write(kind.rawValue)
        writer.write(number)
        writer.write(each: rules) { $0.write($1) }
        return writer.bytes
    }
}

extension RuleUseMessage {
    init(decoding bytes: ArraySlice<UInt8>) throws(DecodingFailure) {
        var reader = ByteReader(slice: bytes.dropFirst())
        kind = try reader.readBool() ? .answer : .question
        number = try reader.read()
        rules = try reader.readEach(limit: RuleDirectory.maximumRules, bytesEach: 4) {
            (reader: inout ByteReader) throws(DecodingFailure) -> String in
            try reader.readString(limit: Rule.maximumNameLength)
        }
        try reader.finish()
    }
}
