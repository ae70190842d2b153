package import MillraceBasics

/// What a call says for the journal alone: the text of its idempotency key, and its labels.
public struct CallNote: Hashable, Sendable {
    /// A name and a value, such as `model` and `large`.
    public typealias Label = (name: [UInt8], value: [UInt8])

    /// The id, and then each name and value. Each of them follows its length.
    private let bytes: [UInt8]

    /// The maximum number of a call's labels.
    public static let maximumLabels: Int = 8
    /// The maximum size of all their names and values, in bytes.
    public static let maximumLabelBytes: Int = 512

    /// Takes the id as ``IdempotencyKey`` does, with or without quotes. Throws if it or the labels are invalid.
    public init(id text: [UInt8], labels: [Label] = []) throws(LimitError) {
        let isQuoted: Bool = text.count > 1 && text.first == 0x22 && text.last == 0x22
        try self.init(plain: isQuoted ? text.dropFirst().dropLast() : text[...], labels)
    }

    private init(plain id: ArraySlice<UInt8>, _ labels: [Label]) throws(LimitError) {
        guard (1...IdempotencyKey.maximumBytes).contains(id.count) else {
            throw LimitError("an idempotency key must have 1 to \(IdempotencyKey.maximumBytes) bytes")
        }
        if let fault = CallNote.fault(of: labels) { throw LimitError(fault) }
        var writer = ByteWriter(capacity: labels.reduce(2 + id.count) { $0 + 4 + $1.name.count + $1.value.count })
        writer.write(short: id)
        for (name, value) in labels {
            writer.write(short: name)
            writer.write(short: value)
        }
        bytes = writer.bytes
    }

    /// Why no call can have these labels; nil if one can.
    public static func fault(of labels: [Label]) -> String? {
        guard labels.count <= maximumLabels else {
            return "a call can have \(maximumLabels) labels, not \(labels.count): omit some"
        }
        let size: Int = labels.reduce(0) { $0 + $1.name.count + $1.value.count }
        guard size <= maximumLabelBytes else {
            return "a call's labels can have \(maximumLabelBytes) bytes in all, not \(size): shorten them"
        }
        for (i, label) in labels.enumerated() {
            if label.name.isEmpty { return "a label has no name: give it one" }
            if labels[..<i].contains(where: { $0.name == label.name }) { return "two labels have one name: keep one" }
        }
        return nil
    }

    /// The idempotency key, and the labels in their caller's order.
    public var contents: (id: [UInt8], labels: [Label]) { try! CallNote.contents(of: bytes[...]) }

    private static func contents(of bytes: ArraySlice<UInt8>) throws(DecodingFailure) -> (id: [UInt8], labels: [Label])
    {
        var (reader, labels): (ByteReader, [Label]) = (ByteReader(slice: bytes), [])
        let id: [UInt8] = Array(try reader.readShort())
        while reader.remaining > 0 { try labels.append((Array(reader.readShort()), Array(reader.readShort()))) }
        return (id, labels)
    }

    /// The same note with the labels of a commit, which replace those of the same name; nil if they are too many then.
    package func relabelled(by commit: CallNote) -> CallNote? {
        let (own, new) = (contents, commit.contents.labels)
        let kept: [Label] = own.labels.filter { label in !new.contains { $0.name == label.name } }
        return try? CallNote(plain: own.id[...], kept + new)
    }

    /// The labels of a commit. Its lines have the id of its reservation's call, so this one's is a placeholder.
    package init(ofCommit labels: [Label]) throws(LimitError) { try self.init(plain: [UInt8(ascii: "-")], labels) }

    /// The size of its encoding at most.
    package var byteCount: Int { bytes.count + 2 }

    package static func write(_ note: CallNote?, into writer: inout ByteWriter) {
        writer.write(short: note?.bytes ?? [])
    }

    /// Each replica reads each note, so this checks its form without copying its parts.
    package static func read(from reader: inout ByteReader) throws(DecodingFailure) -> CallNote? {
        let bytes: ArraySlice<UInt8> = try reader.readShort()
        guard !bytes.isEmpty else { return nil }
        var (parts, count, size): (ByteReader, Int, Int) = (ByteReader(slice: bytes), 0, 0)
        let id: Int = try parts.readShort().count
        while parts.remaining > 0 { (count, size) = try (count + 1, size + parts.readShort().count) }
        guard (1...IdempotencyKey.maximumBytes).contains(id), count % 2 == 0, count <= 2 * maximumLabels,
            size <= maximumLabelBytes
        else { throw DecodingFailure("an invalid id, or invalid labels") }
        return CallNote(checked: Array(bytes))
    }

    private init(checked: [UInt8]) { bytes = checked }
}

extension ByteWriter {
    /// Writes bytes behind their number, which takes one byte if they are few.
    mutating func write(short bytes: some Collection<UInt8>) {
        write(varying: Int64(bytes.count))
        write(raw: bytes)
    }
}

extension ByteReader {
    mutating func readShort() throws(DecodingFailure) -> ArraySlice<UInt8> {
        try read(rawCount: Int(try readVarying()))
    }
}
