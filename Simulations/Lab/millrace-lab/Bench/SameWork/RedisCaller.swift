import Foundation
import MillraceServer

/// A connection that sends billed calls to Redis, alone or in a pipeline.
final class RedisCaller: CallerLoad.Caller {
    /// The disks that have a call before its caller goes on.
    enum Wait: String, Sendable {
        /// One `WAITAOF` follows each call or pipeline, in the same round trip.
        case twoDisks = "two-disks"
        case primaryOnly = "primary-only"
    }

    private let lines: Int
    private var form: RequestForm
    private var answer: AnswerBytes = AnswerBytes()
    private let connection: LatencyProbe

    init(port: Int, _ wait: Wait, key: String, depth: Int) throws {
        lines = depth + (wait == .twoDisks ? 3 : 0)
        form = RedisCaller.form(wait, key: key, depth: depth)
        connection = try LatencyProbe(port: port, patience: 60)
    }

    static func form(_ wait: Wait, key: String, depth: Int) -> RequestForm {
        let call: [UInt8] = respCommand(["FCALL", "bill", "3", key, RequestForm.id, "journal", "1"])
        let end: [UInt8] = wait == .twoDisks ? respCommand(["WAITAOF", "1", "1", "0"]) : []
        return RequestForm(Array(repeatElement(call, count: depth).joined()) + end)
    }

    func call() throws {
        form.draw()
        try send(form.bytes)
    }

    /// Sends a request with `depth` calls.
    func send(_ request: [UInt8]) throws {
        try connection.write(request)
        try answer.read(lines, .lines(1), from: connection)
        // Errors and refusals have a minus sign.
        guard !answer.bytes.contains(UInt8(ascii: "-")) else {
            throw StartFailure(.failed, "Redis has not admitted a call: \(answer.text)")
        }
    }
}
