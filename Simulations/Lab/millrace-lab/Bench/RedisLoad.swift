import MillraceBasics
import MillraceServer
import NIOCore

/// Redis commands that differ only in a random key, sent by `redis-benchmark` if it is installed.
struct RedisLoad {
    /// The words before the key and after it.
    var command: ([String], [String])
    /// The number of keys.
    var keys: Int
    /// How many commands each connection sends before it waits for their replies.
    var pipeline: Int

    static let program = InstalledProgram("redis-benchmark")

    /// Returns the number of replies per second. Throws if any of them is an error.
    func run(port: Int, _ load: Bench.Load, _ group: any EventLoopGroup) async throws -> Double {
        if let program = RedisLoad.program {
            return try await Task.detached {
                // It takes a request count, not a duration. A short run estimates the count.
                let rate = try run(program, requests: 10_000, port: port, load)
                return try run(program, requests: max(1, Int(rate * load.seconds)), port: port, load)
            }.value
        }
        return try await LoadGenerator(
            port: port, connections: load.connections, pipeline: pipeline, framing: .lines(6)
        ) {
            respCommand(words(for: String(SplitMix64.mix(UInt64($0)) % UInt64(keys))))
        }.rate(seconds: load.seconds, group: group)
    }

    /// Each depth has its own keys, so that none finds buckets that another one has drained.
    private func words(for user: String) -> [String] { command.0 + ["user\(pipeline):\(user)"] + command.1 }

    private func run(_ program: InstalledProgram, requests: Int, port: Int, _ load: Bench.Load) throws -> Double {
        let options = ["-p", "\(port)", "-c", "\(load.connections)", "-P", "\(pipeline)", "-r", "\(keys)"]
        // It stops at the first error, and prints no figure then.
        let text = try program.output(options + ["-n", "\(requests)", "-q"] + words(for: "__rand_int__"))
        guard let rate = text.firstMatch(of: #/([\d.]+) requests per second/#).flatMap({ Double($0.1) }) else {
            throw StartFailure(.failed, "redis-benchmark did not get all replies: \(text.suffix(300))")
        }
        return rate
    }
}
