import Foundation
import MillraceServer

/// A PostgreSQL primary and two standbys. A commit waits for the primary's disk, and for that of one standby.
struct PostgresPeer {
    private let folder: URL
    /// The primary's port.
    private let port: Int
    private var processes: [Process] = []

    private static let settings: [String] = [
        "listen_addresses=127.0.0.1", "unix_socket_directories=", "synchronous_standby_names=ANY 1 (*)",
        "shared_buffers=256MB", "max_wal_size=4GB", "jit=off", "dynamic_shared_memory_type=mmap",
    ]

    /// The folder of PostgreSQL's programs. `path` is that folder, if `pg_config` does not name it.
    static func folder(of path: String?) throws -> URL {
        let named: String? = try path ?? InstalledProgram("pg_config")?.output(["--bindir"])
        let folder: String = named?.trimmingCharacters(in: .newlines) ?? ""
        let programs: [String] = ["postgres", "initdb", "pg_basebackup", "psql", "pgbench"]
        guard !folder.isEmpty, programs.allSatisfy({ FileManager.default.isExecutableFile(atPath: "\(folder)/\($0)") })
        else {
            let place: String = path.map { "in '\($0)'" } ?? "that pg_config knows"
            throw StartFailure(
                .failed,
                "there is no PostgreSQL \(place): give the folder with \(programs.joined(separator: ", ")) to --postgres"
            )
        }
        return URL(filePath: folder)
    }

    /// Starts the servers, and waits until the standbys follow. `folder` has PostgreSQL's programs.
    static func start(from folder: URL, in owner: BenchProcesses) async throws -> PostgresPeer {
        var peer = PostgresPeer(folder: folder, port: try owner.freePort())
        let home: URL = owner.folder.appending(path: "postgres")
        let launcher: [String] = try makeHome(home)
        func command(_ name: String, data: Int) -> [String] {
            launcher + [folder.appending(path: name).path, "-D", "\(home.path)/\(data)"]
        }
        for server in 0..<3 {
            let creation: [String] =
                server == 0
                ? command("initdb", data: 0) + ["-U", "postgres", "--auth=trust", "--no-locale"]
                : command("pg_basebackup", data: server) + peer.address + ["-R", "--checkpoint=fast", "--no-sync"]
            let output: String = try CallerScript.env.output(creation, against: peer.processes)
            guard FileManager.default.fileExists(atPath: "\(home.path)/\(server)/PG_VERSION") else {
                throw StartFailure(.failed, "cannot create PostgreSQL's data in '\(home.path)': \(output)")
            }
            let port: Int = server == 0 ? peer.port : try owner.freePort()
            let options: [String] = ["-p", "\(port)"] + settings.flatMap { ["-c", $0] }
            peer.processes.append(try owner.start(CallerScript.env.url, command("postgres", data: server) + options))
            try await peer.waitForStandbys(server)
        }
        return peer
    }

    /// Runs `psql` with `-c` or `-f`, and returns its output.
    func sql(_ arguments: String...) throws -> String {
        try client("psql", ["-XqAt", "-v", "ON_ERROR_STOP=1"] + arguments)
    }

    /// Runs one of PostgreSQL's programs against the primary, and returns its output.
    func client(_ name: String, _ arguments: [String]) throws -> String {
        // A child inherits this thread's blocked signals, and `pgbench` needs SIGALRM to end.
        let command: [String] = ["--default-signal", folder.appending(path: name).path] + address + arguments
        return try CallerScript.env.output(command + ["postgres"], against: processes)
            .trimmingCharacters(in: .newlines)
    }

    /// Ends the servers at once. Killed ones would leave their shared memory behind.
    func stop() {
        for process in processes where process.isRunning {
            kill(process.processIdentifier, SIGQUIT)
            process.waitUntilExit()
        }
    }

    private var address: [String] { ["-h", "127.0.0.1", "-p", "\(port)", "-U", "postgres"] }

    /// Makes the folder for all data, and returns the words before a command that run it as that folder's owner.
    /// PostgreSQL refuses to run as root, so root's servers belong to `nobody`.
    private static func makeHome(_ home: URL) throws -> [String] {
        try FileManager.default.createDirectory(at: home, withIntermediateDirectories: true)
        guard getuid() == 0 else { return [] }
        guard let setpriv = InstalledProgram("setpriv"), let user = getpwnam("nobody")?.pointee,
            chown(home.path, user.pw_uid, user.pw_gid) == 0
        else { throw StartFailure(.failed, "PostgreSQL does not run as root: that needs setpriv and the user nobody") }
        return [setpriv.url.path, "--reuid=\(user.pw_uid)", "--regid=\(user.pw_gid)", "--clear-groups"]
    }

    private func waitForStandbys(_ count: Int) async throws {
        let query: String = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"
        for _ in 0..<600 {
            if try sql("-c", query) == "\(count)" { return }
            try await Task.sleep(for: .milliseconds(100))
        }
        throw StartFailure(.failed, "the PostgreSQL in '\(folder.path)' did not start within a minute")
    }
}
