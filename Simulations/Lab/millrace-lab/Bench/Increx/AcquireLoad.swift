import MillraceBasics
import NIOCore
import NIOPosix

/// `POST /v1/acquire` for random keys, each call with a new idempotency key, as the Python client sends it.
struct AcquireLoad: Sendable {
    let rule: String
    /// The beginning of all keys. Each run needs its own, because the ids repeat from run to run.
    let prefix: String
    let keys: Int

    /// What stands in place of a Redis command's name.
    static let name: String = "POST"

    /// Drives each port over `connections` connections, and returns the answers a second of all together. Throws if any
    /// answer is an error.
    func rate(at ports: [Int], connections: Int, seconds: Double) async throws -> Double {
        let loop: any EventLoop = MultiThreadedEventLoopGroup.singleton.next()
        return try await withThrowingTaskGroup(of: Double.self) { tasks in
            for (i, port) in ports.enumerated() {
                let load = LoadGenerator(port: port, connections: connections, pipeline: 1, framing: .http) {
                    request(UInt64($0 * ports.count + i))
                }
                tasks.addTask { try await load.rate(seconds: min(seconds, LoadGenerator.maximumSeconds), group: loop) }
            }
            var sum: Double = 0
            for try await rate in tasks { sum += rate }
            return sum
        }
    }

    private func request(_ number: UInt64) -> [UInt8] {
        let key: String = "\(prefix)\(SplitMix64.mix(number) % UInt64(keys))"
        return AcquireLoad.request(rule: rule, key: key, id: "123e4567-e89b-12d3-a456-\(100_000_000_000 + number)")
    }

    static func request(rule: String, key: String, id: String) -> [UInt8] {
        let body: String = #"{"rule":"\#(rule)","key":"\#(key)"}"#
        let text: String = """
            POST /v1/acquire HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n\
            Idempotency-Key: \(id)\r\nContent-Length: \(body.utf8.count)\r\n\r\n\(body)
            """
        return Array(text.utf8)
    }
}
