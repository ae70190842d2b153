import Foundation
import MillraceServer

/// A connection that sends billed calls to Redis, alone or in a pipeline.
final class RedisCaller: CallerLoad.Caller {
    private let wait: RedisWait
    /// The lines of the answers to the form.
    private let lines: Int
    private var form: RequestForm
    private var answer: AnswerBytes = AnswerBytes()
    private let connection: LatencyProbe

    private static let waitForReplica: [UInt8] = respCommand(["WAIT", "1", "0"])
    private static let waitForDisks: [UInt8] = respCommand(["WAITAOF", "1", "1", "0"])
    /// `WAITAOF` answers with an array of two numbers.
    private static let linesOfDisks: Int = 3

    init(port: Int, _ wait: RedisWait, key: String, depth: Int) throws {
        var request: [UInt8] = Array(repeatElement(RedisCaller.bill(key), count: depth).joined())
        var lines: Int = depth
        if wait == .afterWait {
            request += RedisCaller.waitForReplica
            lines += 1
        }
        if wait == .afterWait || wait == .together {
            request += RedisCaller.waitForDisks
            lines += RedisCaller.linesOfDisks
        }
        self.wait = wait
        self.lines = lines
        form = RequestForm(request)
        connection = try LatencyProbe(port: port, patience: 60)
    }

    /// A call of billed.lua, for a ``RequestForm``.
    static func bill(_ key: String) -> [UInt8] {
        respCommand(["FCALL", "bill", "3", key, RequestForm.id, "journal", "1"])
    }

    func call() throws {
        form.draw()
        try repeatCall()
    }

    /// Sends the last calls again, with the same idempotency keys.
    func repeatCall() throws {
        try send(form.bytes, lines: lines)
        if wait == .afterReply { try send(RedisCaller.waitForDisks, lines: RedisCaller.linesOfDisks) }
    }

    private func send(_ request: [UInt8], lines: Int) throws {
        try connection.write(request)
        try answer.read(lines, .lines(1), from: connection)
        // Errors and refusals have a minus sign.
        guard !answer.bytes.contains(UInt8(ascii: "-")) else {
            throw StartFailure(.failed, "Redis has not admitted a call: \(answer.text)")
        }
    }
}
