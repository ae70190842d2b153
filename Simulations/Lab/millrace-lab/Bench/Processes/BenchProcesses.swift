import Foundation
import MillraceServer
import MillraceSystemCalls
import Synchronization

/// The servers that a measurement has started, and a folder for their data. Neither outlasts the measurement.
final class BenchProcesses: Sendable {
    let folder: URL
    private let running: Mutex<[Process]> = Mutex([])
    private let lastPort: Mutex<Int> = Mutex(Int.random(in: 20_000..<30_000))

    private init() throws { folder = try Leftovers.folder() }

    /// Calls `body`, and then ends all processes that it has started.
    static func with<Result>(_ body: (BenchProcesses) async throws -> Result) async throws -> Result {
        let processes = try BenchProcesses()
        defer { processes.end() }
        return try await body(processes)
    }

    /// Starts a server. Its output is dropped.
    func start(_ program: URL, _ arguments: [String], environment: [String: String] = [:]) throws -> Process {
        let process = Process()
        (process.executableURL, process.arguments) = (program, arguments)
        (process.standardOutput, process.standardError) = (FileHandle.nullDevice, FileHandle.nullDevice)
        process.environment = ProcessInfo.processInfo.environment.merging(environment) { $1 }
        try Leftovers.start(process)
        running.withLock { $0.append(process) }
        return process
    }

    /// A port of 127.0.0.1 that is free now. It is below those that the system gives to outgoing connections.
    func freePort() throws -> Int {
        try lastPort.withLock { port in
            guard let free = (port + 1..<32_768).first(where: BenchProcesses.isFree) else {
                throw StartFailure(.failed, "no port from \(port) to 32767 is free")
            }
            port = free
            return free
        }
    }

    private static func isFree(_ port: Int) -> Bool {
        let descriptor: Int32 = socket(AF_INET, SocketCalls.streamType, 0)
        defer { close(descriptor) }
        var address: sockaddr_in = sockaddr_in()
        (address.sin_family, address.sin_port) = (sa_family_t(AF_INET), in_port_t(port).bigEndian)
        address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
        return withUnsafeBytes(of: &address) {
            bind(descriptor, $0.assumingMemoryBound(to: sockaddr.self).baseAddress, socklen_t($0.count)) == 0
        }
    }

    private func end() {
        for process in running.withLock({ $0 }) { process.kill() }
        try? FileManager.default.removeItem(at: folder)
    }
}

extension Process {
    /// Ends it at once. It has nothing to save, and may have inherited a signal mask that blocks other signals.
    func kill() {
        guard isRunning else { return }
        Foundation.kill(processIdentifier, SIGKILL)
        waitUntilExit()
    }

    /// Throws if this server has ended.
    func checkRunning() throws {
        guard isRunning else { throw StartFailure(.failed, "a server has ended with code \(terminationStatus)") }
    }

    /// Its resident memory now, and the most that it has had, in bytes.
    func memory() throws -> (now: Double, peak: Double) {
        let text = try String(contentsOfFile: "/proc/\(processIdentifier)/status", encoding: .utf8)
        func bytes(_ field: String) -> Double {
            let line: Substring = text.split(separator: "\n").first { $0.hasPrefix(field) } ?? ""
            return 1_024 * (Double(line.filter(\.isNumber)) ?? 0)
        }
        return (bytes("VmRSS:"), bytes("VmHWM:"))
    }

    /// The least resident memory of each server within the next `seconds`, in bytes. A snapshot may be under way, and
    /// its memory counts only for the peak.
    static func restingMemory(of servers: [Process], seconds: Int) throws -> [Double] {
        var least: [Double] = servers.map { _ in .infinity }
        for _ in 0..<seconds {
            sleep(1)
            least = try zip(least, servers).map { min($0, try $1.memory().now) }
        }
        return least
    }

    /// The processor time that it and its finished children have used, in seconds.
    func processorTime() throws -> Double {
        try checkRunning()
        let text = try String(contentsOfFile: "/proc/\(processIdentifier)/stat", encoding: .utf8)
        // The fields after the program's name begin with the third. The 14th to the 17th are the times.
        let fields: [Substring] = text.split(separator: ")").last?.split(separator: " ") ?? []
        let ticks: Double = fields.dropFirst(11).prefix(4).compactMap { Double($0) }.reduce(0, +)
        return ticks / Double(sysconf(Int32(_SC_CLK_TCK)))
    }
}
