import MillraceEnvoyRateLimit
import NIOCore
import NIOHPACK
import NIOHTTP2

/// The frames of an answer.
extension HTTP2Frame.FramePayload {
    private static let headFields: HPACKHeaders = [":status": "200", "content-type": "application/grpc"]
    private static let okFields: HPACKHeaders = ["grpc-status": "0"]

    static let head = Self.headers(.init(headers: headFields))

    static func message(_ message: [UInt8]) -> Self { .data(.init(data: .byteBuffer(ByteBuffer(message: message)))) }

    /// The end of an answer that succeeded.
    static let end = Self.headers(.init(headers: okFields, endStream: true))

    /// The end of an answer that failed. Without a head, this is the whole answer.
    static func end(_ failure: CallFailure, hasHead: Bool) -> Self {
        var fields = hasHead ? [:] : headFields
        fields.add(name: "grpc-status", value: String(failure.code.rawValue))
        // A client can make the table of header fields as large as it likes, and provoke ever new messages.
        fields.add(name: "grpc-message", value: failure.encodedMessage, indexing: .nonIndexable)
        return .headers(.init(headers: fields, endStream: true))
    }
}
