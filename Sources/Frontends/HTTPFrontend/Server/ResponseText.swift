import HTTPTypes
import NIOCore

/// Takes the header fields of a response.
protocol FieldWriter: ~Copyable {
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
struct ResponseText: ~Copyable, FieldWriter {
    /// What a request says about the form of its response.
    struct Form {
        /// The value of `Accept`.
        var accept: String?
        /// False for HEAD.
        var hasBody: Bool
        /// Nil unless the response names it.
        var leader: KnownLeader?
        /// Whether it answers a proxy. A cached answer would let visitors pass uncounted.
        var isCheck: Bool = false

        /// Whether a refusal is a problem document.
        var acceptsProblem: Bool { accept.map { Problem.isAccepted(by: $0) } ?? false }
    }

    private var text = TextBytes(capacity: 512)

    init(_ status: HTTPResponse.Status) {
        text.add("HTTP/1.1 ", Int64(status.code))
        text.add(" ")
        // NIO writes the former name of this status.
        text += status == .unprocessableContent ? "Unprocessable Entity" : status.reasonPhrase
        text.add("\r\n")
    }

    @inline(__always)
    mutating func add(_ name: HTTPField.Name, _ write: (inout TextBytes) -> Void) {
        text += name.rawName
        text.add(": ")
        write(&text)
        text.add("\r\n")
    }

    /// Adds the last fields, which all responses have, and the body. Returns the whole response.
    consuming func end(_ body: consuming TextBytes, form: Form, date: String) -> ByteBuffer {
        let length = Int64(body.count)
        add(.contentLength) { $0 += length }
        if form.isCheck { add(.cacheControl) { $0 += "no-store" } }
        form.leader?.add(to: &self)
        add(.date) { $0 += date }
        text.add("\r\n")
        if form.hasBody { text += body }
        return text.buffer
    }
}
