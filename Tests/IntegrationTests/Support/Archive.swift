import Foundation
import TestSupport
import Testing

/// A PostgreSQL server, and a `millrace-archive` that copies a cluster's journal into it.
final class Archive {
    private let folder: TemporaryFolder
    private let nodes: String
    private var server: ChildProcess?
    private var copier: ChildProcess?

    private static let programs: String = Repository.root.path + "/Tests/Client/Python/bin"

    init(ports: [Int]) throws {
        (folder, nodes) = (try TemporaryFolder(), ports.map { "127.0.0.1:\($0)" }.joined(separator: ","))
        try startDatabase()
        try restartCopier()
    }

    deinit {
        // After a SIGKILL, its shared memory would stay.
        server?.send(SIGQUIT)
        _ = server?.wait(upTo: 30)
    }

    private var database: String { "host=\(folder.path) user=postgres" }

    /// Kills the copier, which must still be running, and starts another.
    func restartCopier() throws {
        let log: String = folder.file("copier.log")
        try #require(copier?.ended == nil, "\(Binary.text(of: log))")
        copier?.destroy()
        copier = try ChildProcess(
            Archive.programs + "/millrace-archive", ["copy", "--nodes", nodes, database], output: log, errors: log)
    }

    /// Kills the server, and starts another.
    func restartDatabase() throws {
        server?.destroy()
        try startDatabase()
    }

    /// Runs `millrace-archive` with the nodes and the database.
    func run(_ arguments: String...) throws -> Binary.Result {
        try Binary.run(
            program: Archive.programs + "/millrace-archive", arguments + ["--nodes", nodes, database], within: 120)
    }

    /// The rows of the result, with `|` between the columns.
    @discardableResult
    func sql(_ query: String) throws -> [String] {
        let result: Binary.Result = try Binary.run(program: Tool.path("psql"), ["-XAtq", "-c", query, database])
        try #require(result.code == 0, "\(result)")
        return result.output.split(separator: "\n").map(String.init)
    }

    private func startDatabase() throws {
        let log: String = folder.file("server.log")
        let isUp: Bool = try eventually(within: 120, every: 0.2) {
            // After a kill, a server refuses to start until the processes of the last one have ended.
            if server == nil || server?.ended != nil {
                server = try ChildProcess(Archive.programs + "/run-postgres", [folder.path], output: log, errors: log)
            }
            return try Binary.run(program: Tool.path("pg_isready"), ["-d", database]).code == 0
        }
        try #require(isUp, "\(Binary.text(of: log))")
    }
}
