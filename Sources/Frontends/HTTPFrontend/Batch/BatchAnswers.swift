import HTTPTypes
import HummingbirdCore
import NIOCore

/// Writes the body that answers a batch. Each answer has the members of its call's own response, its `status`, and its
/// `headers`.
struct BatchAnswers: ~Copyable, FieldWriter {
    private var text: TextBytes
    /// The value of a header field, before its quotes are escaped.
    private var value = TextBytes(capacity: 128)
    private var hasAnswer: Bool = false
    private var hasField: Bool = false

    init(count: Int) {
        text = TextBytes(capacity: 16 + 384 * count)
        text.add(#"{"answers":["#)
    }

    /// Begins an answer, whose header fields follow. `body` is a JSON object. That of a problem has its status already.
    mutating func begin(_ status: HTTPResponse.Status, body: borrowing TextBytes, isProblem: Bool) {
        if hasAnswer { text.add("}},") }
        text += body
        text.removeLast(through: UInt8(ascii: "}"))
        if !isProblem { text.add(#","status":"#, Int64(status.code)) }
        text.add(#","headers":{"#)
        (hasAnswer, hasField) = (true, false)
    }

    mutating func add(_ name: HTTPField.Name, _ write: (inout TextBytes) -> Void) {
        guard name != .contentType, name != .contentLength else { return }
        value.removeAll()
        write(&value)
        if hasField { text.add(",", quoted: name.rawName) } else { text.add("", quoted: name.rawName) }
        text.add(":\"")
        text.add(escaping: value)
        text.add("\"")
        hasField = true
    }

    mutating func add(_ response: CollectedResponse) {
        let isProblem: Bool = response.head.headerFields[.contentType] == Problem.contentType
        begin(response.head.status, body: TextBytes(response.body), isProblem: isProblem)
        for field in response.head.headerFields { add(field.name) { $0 += field.value } }
    }

    consuming func end() -> ByteBuffer {
        if hasAnswer { text.add("}}") }
        text.add("]}")
        return text.buffer
    }
}

/// A response with all of its body.
struct CollectedResponse: Sendable {
    let head: HTTPResponse
    let body: ByteBuffer

    private final class Collector: ResponseBodyWriter {
        var bytes = ByteBuffer()

        func write(_ buffer: ByteBuffer) { bytes.writeImmutableBuffer(buffer) }
        func finish(_ trailingHeaders: HTTPFields?) {}
    }

    init(_ problem: Problem) { (head, body) = (problem.response.head, problem.body) }

    init(_ response: Response) async throws {
        let collector = Collector()
        try await response.body.write(collector)
        (head, body) = (response.head, collector.bytes)
    }
}
