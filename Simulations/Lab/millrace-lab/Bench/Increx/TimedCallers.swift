import Foundation
import MillraceServer
import Synchronization

/// One more caller for each port of a load, which sends what the load sends and measures the latency.
///
/// `redis-benchmark` stops its clock at a pipeline's first reply, which favours a server that sends that reply ahead of
/// the others. These callers wait for the last one.
final class TimedCallers: Sendable {
    private let isStopping = Atomic<Bool>(false)
    private let running = DispatchGroup()
    private let outcome: Mutex<Result<[Duration], any Error>> = Mutex(.success([]))

    /// The pause between two requests of a caller, in microseconds. Without it, they would displace the load.
    private static let pause: UInt32 = 1_000

    /// Starts the callers. Each `~` in `call` stands for a random digit, and `depth` calls make a request.
    static func start(_ call: [UInt8], depth: Int, at ports: [Int]) -> TimedCallers {
        let callers = TimedCallers()
        callers.running.enter()
        Thread.detachNewThread {
            let result: Result<[Duration], any Error> = Result {
                try inParallel(ports.count) { (number: Int) throws -> [Duration] in
                    try callers.keepCalling(call, depth: depth, port: ports[number])
                }
            }
            callers.outcome.withLock { $0 = result }
            callers.running.leave()
        }
        return callers
    }

    /// Ends the callers, and returns the time of each request.
    func stop() throws -> [Duration] {
        isStopping.store(true, ordering: .relaxed)
        running.wait()
        let result: Result<[Duration], any Error> = outcome.withLock { $0 }
        return try result.get()
    }

    private func keepCalling(_ call: [UInt8], depth: Int, port: Int) throws -> [Duration] {
        let connection = try LatencyProbe(port: port, patience: 20)
        let framing: LoadGenerator.Framing = try TimedCallers.framing(of: call, at: connection)
        var form = RequestForm(Array(repeatElement(call, count: depth).joined()))
        var answer = AnswerBytes()
        var times: [Duration] = []
        repeat {
            usleep(TimedCallers.pause)
            form.draw()
            let sent: ContinuousClock.Instant = .now
            try connection.write(form.bytes)
            try answer.read(depth, framing, from: connection)
            times.append(sent.duration(to: .now))
        } while !isStopping.load(ordering: .relaxed)
        return times
    }

    /// Finds the form of the answers. A Redis command is sent once: it gets a number, or an array of fewer than ten.
    private static func framing(of call: [UInt8], at connection: borrowing LatencyProbe) throws -> LoadGenerator.Framing
    {
        guard call.first == UInt8(ascii: "*") else { return .http }
        try connection.write(RequestForm(call).bytes)
        var bytes: [UInt8] = []
        while bytes.count < 2 { try connection.read(into: &bytes) }
        guard bytes[0] != UInt8(ascii: "-") else { throw StartFailure(.failed, AnswerBytes(bytes: bytes).text) }
        let lines: Int = bytes[0] == UInt8(ascii: "*") ? 1 + Int(bytes[1] - UInt8(ascii: "0")) : 1
        while bytes.count(where: { $0 == UInt8(ascii: "\n") }) < lines { try connection.read(into: &bytes) }
        return .lines(lines)
    }
}
