import MillraceAdminAPI
import NIOCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Encodes the answers of the admin routes.
enum AdminJSON {
    static func encode(_ value: some Encodable) -> ByteBuffer { ByteBuffer(bytes: PrintableJSON.data(of: value)) }

    /// A server-sent event. It has exactly one line of data, whatever the keys contain.
    static func event(_ name: String, _ value: some Encodable) -> ByteBuffer {
        var buffer = ByteBuffer(string: "event: \(name)\ndata: ")
        buffer.writeImmutableBuffer(encode(value))
        buffer.writeStaticString("\n\n")
        return buffer
    }
}
