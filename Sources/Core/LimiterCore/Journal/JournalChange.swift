package import MillraceBasics

/// A change of the journal's readers or of its setting, or the end of a repair.
public enum JournalChange: Hashable, Sendable {
    /// What a full outbox does.
    public enum WhenFull: String, CaseIterable, Sendable {
        /// It turns new calls away.
        case refuse
        /// It drops its oldest lines.
        case drop
    }

    /// The reader begins at the oldest line. Nothing happens if it exists.
    case addReader(String)
    case removeReader(String)
    case whenFull(WhenFull)
    /// Says that the calls which restores have lost are put back or given up, under this rule or else under all.
    /// Exports then no longer fail.
    case closeRestore(rule: String?)

    /// The name of a reader that gives none.
    public static let defaultReader: String = "default"
    /// The maximum number of readers, and of the bytes in a name.
    public static let maximumReaders: Int = 16
    public static let maximumNameLength: Int = 64

    /// Whether a reader can have this name.
    public static func isName(_ name: String) -> Bool {
        (1...maximumNameLength).contains(name.utf8.count)
            && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._:-".contains($0)) }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .whenFull(let choice): writer.write(UInt8(choice == .refuse ? 0 : 1))
        case .addReader(let name), .removeReader(let name):
            writer.write(UInt8(self == .addReader(name) ? 2 : 3))
            writer.write(name)
        case .closeRestore(let rule):
            writer.write(UInt8(4))
            writer.write(rule ?? "")
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingFailure) {
        switch try reader.read(UInt8.self) {
        case 0: self = .whenFull(.refuse)
        case 1: self = .whenFull(.drop)
        case 2: self = .addReader(try reader.readString(limit: Self.maximumNameLength))
        case 3: self = .removeReader(try reader.readString(limit: Self.maximumNameLength))
        case 4:
            let rule: String = try reader.readString(limit: Rule.maximumNameLength)
            self = .closeRestore(rule: rule.isEmpty ? nil : rule)
        case let kind: throw DecodingFailure("an unknown change \(kind) of the journal")
        }
    }
}
