import Foundation
import TestSupport

/// A Redis server of version 8.8 or later on loopback, which keeps nothing on disk.
final class RealRedis {
    let client: RESPClient
    private let folder: TemporaryFolder
    private let process: ChildProcess

    init() throws {
        let (folder, port): (TemporaryFolder, Int) = (try TemporaryFolder(), try FreePorts.take(1)[0])
        self.folder = folder
        process = try ChildProcess(
            Tool.path("redis-server"),
            ["--bind", "127.0.0.1", "--port", "\(port)", "--save", "", "--dir", folder.path],
            output: folder.file("log"), errors: folder.file("log"))
        guard eventually(within: 60, { (try? RESPClient(port: port).ask("PING")) == .simple("PONG") }) else {
            throw HarnessError("Redis did not start: \(Binary.text(of: folder.file("log")))")
        }
        client = try RESPClient(port: port, timeout: 60)
        guard try client.ask("COMMAND", "INFO", "INCREX") != .array([.null]) else {
            throw HarnessError("the redis-server on the PATH has no INCREX: run .ci/tools once, and then .ci/system")
        }
    }

    /// Ends the server.
    func stop() { process.destroy() }
}
