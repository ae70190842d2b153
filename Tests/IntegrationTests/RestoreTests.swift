import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// A restore is whole or refused, and backups go through pipes.
    @Suite(.timeLimit(.minutes(5)))
    struct RestoreTests {
        private static let backup: String = Repository.file("Tests/Fixtures/9ccee4b0.backup").path
        /// The command, for a script of ``shell(_:data:)``. The file follows.
        private static let restore: String = #""$MILLRACE" restore --node 1 --address 127.0.0.1:1 --data "$DATA" "#

        private func variables(data: String) throws -> [String: String] {
            ["MILLRACE": try Binary.path(), "BACKUP": Self.backup, "DATA": data]
        }

        private func shell(_ script: String, data: String) throws -> Binary.Result {
            try Binary.run(program: "/bin/bash", ["-o", "pipefail", "-c", script], environment: variables(data: data))
        }

        private func files(in folder: String) throws -> [String] {
            try FileManager.default.contentsOfDirectory(atPath: folder).sorted()
        }

        /// Nothing takes the folder for a node's data, and a second restore makes it whole.
        private func expectUnfinished(_ data: String, at place: SourceLocation = #_sourceLocation) throws {
            let cluster: String = "1=127.0.0.1:\(try FreePorts.take(1)[0])"
            for result in [
                try Binary.run("serve", "--node", "1", "--cluster", cluster, "--data", data, within: 30),
                try Binary.run("log", "inspect", data), try Binary.run("backup", "-", "--from-data", data),
            ] {
                #expect(
                    result.code == 78 && result.errors.contains("restore' again"), "\(result)", sourceLocation: place)
            }
            let again: Binary.Result = try shell(
                Self.restore + #""$BACKUP" && "$MILLRACE" log inspect "$DATA""#, data: data)
            #expect(again.code == 0 && again.output.contains("after the snapshot"), "\(again)", sourceLocation: place)
        }

        /// The disk is full at the log's first file of 16 MiB, or at the snapshot.
        @Test(arguments: [0: "segment", 16 << 10 + 8: "snapshot"])
        func aFullDiskLeavesAnUnfinishedRestore(freeKibibytes: Int, file: String) throws {
            let volume: TemporaryFolder = try TemporaryFolder()
            try #require(try shell(#"mount -t tmpfs -o size=20m none "$DATA""#, data: volume.path).code == 0)
            defer { _ = try? Binary.run(program: "/bin/umount", [volume.path]) }
            try Data(count: 20 << 20 - freeKibibytes << 10).write(to: URL(filePath: volume.file("other")))
            let data: String = volume.file("data")
            let failed: Binary.Result = try shell(Self.restore + #""$BACKUP""#, data: data)
            #expect(failed.code == 74 && failed.errors.contains("writing \(file)"), "\(failed)")
            #expect(failed.errors.contains("Free some space on that disk, then run 'millrace restore' again"))
            #expect(try files(in: data) == ["restoring"])
            try FileManager.default.removeItem(atPath: volume.file("other"))
            try expectUnfinished(data)
        }

        @Test func aRestoreThatIsKilledBeforeItHasReadAnythingIsUnfinished() throws {
            let folder: TemporaryFolder = try TemporaryFolder()
            let (data, pipe, log): (String, String, String) = (
                folder.file("data"), folder.file("pipe"), folder.file("log")
            )
            try #require(mkfifo(pipe, 0o600) == 0)
            let waiting: ChildProcess = try ChildProcess(
                "/bin/bash", ["-c", "exec " + Self.restore + pipe], environment: variables(data: data), output: log,
                errors: log)
            try #require(eventually(within: 30) { (try? files(in: data)) == ["restoring"] })
            let second: Binary.Result = try shell(Self.restore + #""$BACKUP""#, data: data)
            #expect(second.code == 78 && second.errors.contains("another process"), "\(second)")
            waiting.destroy()
            try expectUnfinished(data)
        }

        @Test func aSecondRestoreReplacesOnlyTheLogOfAnUnfinishedOne() throws {
            let folder: TemporaryFolder = try TemporaryFolder()
            try #require(try shell(Self.restore + #""$BACKUP""#, data: folder.path).code == 0)
            // As if it had been killed before its last step, and somebody had then put a file there.
            for (added, removed) in [([], []), (["restoring", "notes"], ["notes"])] as [([String], [String])] {
                for name in added { _ = try folder.write(name, "") }
                let before: [String] = try files(in: folder.path)
                let refused: Binary.Result = try shell(Self.restore + #""$BACKUP""#, data: folder.path)
                #expect(refused.code == 78 && refused.errors.contains("is not empty"), "\(refused)")
                #expect(try files(in: folder.path) == before)
                for name in removed { try FileManager.default.removeItem(atPath: folder.file(name)) }
            }
            try expectUnfinished(folder.path)
        }

        @Test(arguments: [
            #"truncate -s 2G large; limited large"#: "too little memory",
            #"cat large /dev/zero | limited -"#: "too little memory",
            #"limited /dev/zero"#: "not a backup",
            #"head -c -1 "$BACKUP" | limited -"#: "cut short",
            #"limited - < /dev/null"#: "cut short",
            #"limited ."#: "--from-data",
            #"limited missing"#: "check the path",
        ])
        func aRestoreSaysWhyItCannotReadItsBackup(script: String, cause: String) throws {
            let folder: TemporaryFolder = try TemporaryFolder()
            let kibibytes: Int = 700_000 + 24_576 * ProcessInfo.processInfo.processorCount
            let start: String = """
                cd '\(folder.path)'; cp "$BACKUP" large
                limited() { ulimit -v \(kibibytes); \(Self.restore) "$1"; }

                """
            let failed: Binary.Result = try shell(start + script, data: folder.file("data"))
            #expect(failed.code == 78 && failed.errors.contains(cause), "\(failed)")
            #expect(try files(in: folder.file("data")) == ["restoring"])
        }

        @Test func oneBackupThatIsPipedToEveryNodeMakesOneCluster() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let desk: CommandDesk = CommandDesk(cluster: cluster)
                try cluster.apply(#"{"rules":[{"name":"api","quota":"10/720h"}]}"#)
                try desk.spend(4, of: "ann")
                let (first, file): (ClusterHarness.Node, String) = (cluster.nodes[0], cluster.folder.file("backup.gz"))
                let backup: String = #""$MILLRACE" backup - --http 127.0.0.1:\#(first.httpPort)"#
                let saved: Binary.Result = try shell(backup + #" | gzip > "$DATA""#, data: file)
                try #require(saved.code == 0, "\(saved)")
                let full: Binary.Result = try shell(backup + #" > "$DATA""#, data: "/dev/full")
                #expect(full.code == 1 && full.errors.contains("incomplete"), "\(full)")

                cluster.endAll(with: SIGKILL)
                for node in cluster.nodes {
                    try FileManager.default.removeItem(atPath: node.dataFolder)
                    let restored: Binary.Result = try shell(
                        #"gunzip < '\#(file)' | "$MILLRACE" restore - --node \#(node.id) --address \#(node.address) "#
                            + #"--data "$DATA""#, data: node.dataFolder)
                    #expect(restored.code == (node === first ? 0 : 78), "\(restored)")
                    #expect(restored.errors.contains("only node 1") == (node !== first), "\(restored)")
                    try cluster.start(node)
                }
                try #require(eventually(within: 60) { (try? first.get("/readyz"))?.status == 200 })
                for node in cluster.nodes.dropFirst() {
                    #expect(eventually(within: 30) { (try? node.get("/readyz"))?.body.contains("is empty") == true })
                }
                try desk.run("member add 2 \(cluster.nodes[1].address) 3 \(cluster.nodes[2].address)")
                try cluster.waitUntilWhole()
                let answers: [Int] = try (0..<12).map { call in
                    try HTTPCall.send(
                        "POST /v1/acquire", port: cluster.nodes[call % 3].httpPort, body: #"{"rule":"api","key":"ann"}"#
                    ).status
                }
                #expect(answers.count { $0 == 200 } == 6, "\(answers)")
            }
        }
    }
}
