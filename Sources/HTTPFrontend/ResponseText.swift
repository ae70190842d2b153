import HTTPTypes
import NIOCore

/// Takes the header fields of a response.
protocol FieldWriter {
    /// Adds a field. `write` appends its value.
    mutating func add(_ name: HTTPField.Name, _ write: (inout TextBytes) -> Void)
}

extension HTTPFields: FieldWriter {
    mutating func add(_ name: HTTPField.Name, _ write: (inout TextBytes) -> Void) {
        var value = TextBytes(capacity: 32)
        write(&value)
        append(HTTPField(name: name, value: value.string))
    }
}

/// Writes a response with the same bytes as NIO's encoder would, but without its objects.
struct ResponseText: FieldWriter {
    private var text = TextBytes(capacity: 512)

    init(_ status: HTTPResponse.Status) {
        text.add("HTTP/1.1 ", Int64(status.code))
        text += " "
        text += status.reasonPhrase
        text += "\r\n"
    }

    mutating func add(_ name: HTTPField.Name, _ write: (inout TextBytes) -> Void) {
        text += name.rawName
        text += ": "
        write(&text)
        text += "\r\n"
    }

    /// Adds the last fields, which all responses have, and the body. Returns the whole response.
    consuming func end(_ body: some Collection<UInt8>, date: String) -> ByteBuffer {
        add(.contentLength) { $0 += Int64(body.count) }
        add(.date) { $0 += date }
        text += "\r\n"
        text.add(bytes: body)
        return ByteBuffer(bytes: text.bytes)
    }
}
