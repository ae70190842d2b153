public import MillraceBasics

/// A message between nodes about recording the cluster's traffic.
public enum RecordingMessage: Equatable, Sendable {
    /// The sending node is recording.
    case wanted(RecordingRequest)
    /// A batch for that node. Nodes treat it as opaque.
    case batch([UInt8])

    /// The first byte of these messages. No other message between nodes begins with it.
    public static let format: UInt8 = 0x52
    /// The maximum length of a batch, in bytes: the keys of a batch may be long.
    public static let maximumBatchBytes = 8 << 20

    public var bytes: [UInt8] {
        switch self {
        case .wanted(let request):
            var writer = ByteWriter()
            writer.write(RecordingMessage.format)
            writer.write(UInt8(0))
            writer.write(request.id)
            writer.write(request.sampled)
            return writer.bytes
        case .batch(let batch): return [RecordingMessage.format, 1] + batch
        }
    }

    /// Whether a message between nodes is one of these.
    public static func isOne(_ bytes: ArraySlice<UInt8>) -> Bool { bytes.first == format }

    public init(decoding bytes: ArraySlice<UInt8>) throws(DecodingFailure) {
        var reader = ByteReader(slice: bytes)
        guard try reader.read(UInt8.self) == RecordingMessage.format else {
            throw DecodingFailure("not a recording message")
        }
        switch try reader.read(UInt8.self) {
        case 0:
            self = .wanted(RecordingRequest(id: try reader.read(), sampled: try reader.read()))
            try reader.finish()
        case 1:
            guard bytes.count - 2 <= RecordingMessage.maximumBatchBytes else {
                throw DecodingFailure("a recorded batch of \(bytes.count - 2) bytes")
            }
            self = .batch(Array(bytes.dropFirst(2)))
        case let kind: throw DecodingFailure("recording messages of kind \(kind) are not known: upgrade this node")
        }
    }
}
