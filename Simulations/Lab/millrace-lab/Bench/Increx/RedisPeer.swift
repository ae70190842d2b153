import Foundation
import MillraceServer

/// The Redis that a cluster is compared with: a primary and two replicas, each with an append-only file.
struct RedisPeer {
    /// What Redis keeps of its keys if it fails.
    enum Durability {
        /// One server without replicas or disk.
        case none
        /// The files are synced once a second, or before each reply.
        case everySecond, always
    }

    /// The primary's port.
    let port: Int
    let processes: [Process]

    /// The folder of Redis's programs. `path` is that of the server, if it is not the one on the PATH.
    static func folder(of path: String?) throws -> URL {
        let server: URL? = path.map { URL(filePath: $0) } ?? InstalledProgram("redis-server")?.url
        guard let folder = server?.resolvingSymlinksInPath().deletingLastPathComponent(),
            ["redis-server", "redis-cli", "redis-benchmark"].allSatisfy({
                FileManager.default.isExecutableFile(atPath: folder.appending(path: $0).path)
            })
        else {
            let place: String = path.map { "at '\($0)'" } ?? "on the PATH"
            throw StartFailure(
                .failed,
                "there is no redis-server \(place) with redis-cli and redis-benchmark beside it: "
                    + "give the path of one, 8.8 or later, to --redis")
        }
        return folder
    }

    /// Starts the servers, and waits until the replicas follow. `folder` has Redis's programs.
    static func start(from folder: URL, _ durability: Durability, in owner: BenchProcesses) async throws -> RedisPeer {
        let ports: [Int] = try (0..<(durability == .none ? 1 : 3)).map { _ in try owner.freePort() }
        let processes: [Process] = try ports.map { port in
            let data: URL = owner.folder.appending(path: "redis-\(port)")
            try FileManager.default.createDirectory(at: data, withIntermediateDirectories: true)
            let arguments: [String] = [
                "--bind", "127.0.0.1", "--port", "\(port)", "--dir", data.path, "--save", "",
                "--repl-diskless-sync-delay", "0", "--appendonly", durability == .none ? "no" : "yes", "--appendfsync",
                durability == .always ? "always" : "everysec",
            ]
            let primary: [String] = port == ports[0] ? [] : ["--replicaof", "127.0.0.1", "\(ports[0])"]
            return try owner.start(folder.appending(path: "redis-server"), arguments + primary)
        }
        let cli = InstalledProgram(at: folder.appending(path: "redis-cli"))
        for _ in 0..<600 where processes.allSatisfy(\.isRunning) {
            try await Task.sleep(for: .milliseconds(100))
            let info: String = try cli.output(["-p", "\(ports[0])", "INFO", "replication"])
            guard info.contains("role:master"), info.ranges(of: "state=online").count == ports.count - 1 else {
                continue
            }
            guard try cli.output(["-p", "\(ports[0])", "COMMAND", "INFO", "INCREX"]).contains("increx") else {
                throw StartFailure(.failed, "the Redis in '\(folder.path)' has no INCREX: give 8.8 or later to --redis")
            }
            return RedisPeer(port: ports[0], processes: processes)
        }
        throw StartFailure(.failed, "the Redis in '\(folder.path)' did not start within a minute")
    }
}
