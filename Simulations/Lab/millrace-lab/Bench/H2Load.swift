import Foundation
import MillraceServer

/// Sends the same gRPC call over and over with `h2load`, a program of nghttp2.
struct H2Load {
    struct Result {
        var perSecond: Double
        /// The 99th percentile of the latency, in milliseconds.
        var p99: Double
    }

    private let program: InstalledProgram
    private let message: [UInt8]
    private let seconds: Int

    init(message: [UInt8], seconds: Int) throws(StartFailure) {
        guard let program = InstalledProgram("h2load") else {
            throw StartFailure(.failed, "h2load is not installed (apt install nghttp2-client)")
        }
        (self.program, self.message, self.seconds) = (program, message, seconds)
    }

    func run(port: Int) async throws -> Result {
        try await Task.detached { try measure(port: port) }.value
    }

    private func measure(port: Int) throws -> Result {
        let folder: URL = try Leftovers.folder()
        defer { try? FileManager.default.removeItem(at: folder) }
        let (body, log) = (folder.appendingPathComponent("body"), folder.appendingPathComponent("log"))
        let prefix: [UInt8] = [0, 0, 0, UInt8(message.count >> 8), UInt8(message.count & 0xFF)]
        try Data(prefix + message).write(to: body)
        let process = Process()
        process.executableURL = program.url
        process.arguments = [
            "--clients=4", "--max-concurrent-streams=16", "--threads=1", "--duration=\(seconds)", "--warm-up-time=1",
            "--data=\(body.path)", "--log-file=\(log.path)", "--header=content-type: application/grpc",
            "--header=te: trailers",
            "http://127.0.0.1:\(port)/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit",
        ]
        process.standardOutput = FileHandle.nullDevice
        try Leftovers.start(process)
        process.waitUntilExit()
        // Each line has the start, the status, and the time that the call took, in microseconds.
        let lines = String(decoding: try Data(contentsOf: log), as: UTF8.self).split(separator: "\n")
        let times = lines.compactMap { line -> Int? in
            let columns = line.split(separator: "\t")
            return columns.count == 3 && columns[1] == "200" ? Int(columns[2]) : nil
        }.sorted()
        guard process.terminationStatus == 0, !times.isEmpty else {
            throw StartFailure(.failed, "h2load made no call at port \(port)")
        }
        return Result(
            perSecond: Double(times.count) / Double(seconds), p99: Double(times[times.count * 99 / 100]) / 1000)
    }
}
