public import MillraceBasics
import MillraceClusterState
public import MillraceHTTPFrontend
import MillraceAdminAPI
import MillraceNodeRuntime
import Synchronization
import WriteAheadLog

/// The HTTP front end's access to what the cluster has stored.
extension Node {
    /// How long the nodes have for one snapshot of a purge.
    private static let snapshotMinutes: Int = 5
    private static let maximumRounds: Int = 6

    public func backup() async throws(ControlError) -> [[UInt8]] {
        // The backup should include everything committed so far.
        guard await catchUp() else {
            throw ControlError(
                .unavailable,
                "this node cannot reach a majority, so its copy may be out of date. If the other disks are "
                    + "lost, stop it and run 'millrace backup --from-data'")
        }
        // The clock of an idle cluster stands still, and a restore tells the backup's time by it.
        _ = await driver.readClock()
        guard let backup: Backup = await driver.backup() else {
            throw ControlError(.unavailable, "this node is stopping: ask another one")
        }
        return backup.parts
    }

    /// A folder keeps two snapshots and the log's files since the older one, so this usually takes three rounds.
    public func purgeLog() async throws(ControlError) -> [NodeID] {
        let start: LogIndex = try await renewFolders()
        for _ in 1..<Node.maximumRounds where await folders().values.contains(where: { $0.oldest < start }) {
            _ = try await renewFolders()
        }
        let all: [NodeID] = await members().members.map { NodeID(UInt32($0.id)) }
        let purged: [NodeID: FolderSpan] = await folders().filter { $0.value.oldest >= start }
        guard let missing: NodeID = all.first(where: { purged[$0] == nil }) else { return all }
        throw ControlError(
            .unavailable,
            "the purge is complete at \(purged.count) of \(all.count) nodes, and node \(missing) may still have erased "
                + "names: it does not answer, or has a full disk")
    }

    /// Has all nodes that answer save a snapshot of a new entry, and returns that entry.
    private func renewFolders() async throws(ControlError) -> LogIndex {
        guard case .applied = await driver.readClock(),
            let index: LogIndex = try? await driver.withRuntime({ runtime, _ in runtime.appliedIndex })
        else { throw ControlError(.unavailable, "this node cannot reach a majority, so the purge is not complete") }
        driver.announce { $0.wantRenewal(at: index) }
        try? await driver.act { $0.renewFolder(at: index) }
        let deadline: ContinuousClock.Instant = .now + .seconds(60 * Node.snapshotMinutes)
        while let late: NodeID = await folders().filter({ $0.value.snapshot < index }).keys.min() {
            guard .now < deadline, (try? await Task.sleep(for: .milliseconds(50))) != nil else {
                throw ControlError(
                    .unavailable,
                    "node \(late) has not saved a snapshot within \(Node.snapshotMinutes) minutes, so the purge is not "
                        + "complete. Its disk may be full")
            }
        }
        return index
    }

    /// What the data folders of the members have, as far as those answer and tell it.
    private func folders() async -> [NodeID: FolderSpan] {
        var spans: [NodeID: FolderSpan] = [:]
        for member in await members().members where member.reachable == true {
            let node = NodeID(UInt32(member.id))
            spans[node] = driver.knownNodes.withLock { $0[node]?.folder }
        }
        return spans
    }
}
