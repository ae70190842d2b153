import Foundation
import MillraceServer
import Raft
import WriteAheadLog

/// The data folder that a restore writes. It is locked, and has the ``RestoreMark`` until its log is whole.
struct RestoreFolder {
    private let disk: FileDisk

    /// Creates and marks the folder. Throws unless it is empty, or has only what an unfinished restore has left.
    init(_ path: String) throws(StartFailure) {
        do { disk = try FileDisk(path: path) } catch { throw RestoreFolder.failure(error) }
        guard try isUnused() else {
            throw StartFailure(.configuration, "'\(path)' is not empty: name a new folder, so that nothing is lost")
        }
        do {
            try disk.write([], to: RestoreMark.name, at: 0)
            try disk.sync(RestoreMark.name)
            try removeLog()
        } catch { throw RestoreFolder.failure(error) }
    }

    /// Writes the log, takes the mark away, and unlocks the folder.
    func finish(with state: PersistedState, of node: UInt32) throws(StartFailure) {
        var store: LogStore = try writeLog(state, of: node)
        do { try disk.remove(RestoreMark.name) } catch { throw RestoreFolder.failure(error) }
        // The log is whole and durable. A node also starts without the record of a clean end.
        try? store.close()
    }

    private func writeLog(_ state: PersistedState, of node: UInt32) throws(StartFailure) -> LogStore {
        do {
            var store: LogStore = try LogStore.open(
                disk: disk, identity: DataIdentity(node: node, cluster: ""), newFolderID: .random(in: 1 ... .max)
            ).store
            try store.write([LogBatch(number: 1, snapshot: state.snapshot, hardState: state.hardState)])
            try store.sync()
            return store
        } catch {
            // Half a log would keep a full disk full.
            try? removeLog()
            guard case .disk(let cause) = error else { throw StartFailure(.disk, "\(error)") }
            throw RestoreFolder.failure(cause)
        }
    }

    private func isUnused() throws(StartFailure) -> Bool {
        let names: [String]
        do { names = try FileManager.default.contentsOfDirectory(atPath: disk.path) } catch {
            throw StartFailure(.disk, "cannot list '\(disk.path)' (\(error.localizedDescription))")
        }
        let isMarked: Bool = names.contains(RestoreMark.name)
        // A new volume has the folder `lost+found`.
        return names.allSatisfy { ["lost+found", RestoreMark.name].contains($0) || isMarked && Self.belongsToLog($0) }
    }

    private func removeLog() throws(DiskError) {
        for name in try disk.list() where Self.belongsToLog(name) { try disk.remove(name) }
    }

    private static func belongsToLog(_ file: String) -> Bool {
        let suffix: String = FileName.unfinishedSuffix
        let name: String = file.hasSuffix(suffix) ? String(file.dropLast(suffix.count)) : file
        return name == FileName.identity || FileName.segmentNumber(name) != nil || FileName.snapshotMark(name) != nil
    }

    /// The error's own text would tell the operator to start the node.
    private static func failure(_ error: DiskError) -> StartFailure {
        let remedy: String =
            switch error.code {
            case .full: "Free some space on that disk"
            case .notPermitted: "Let the node's user own the folder"
            case .locked: "Stop that process or name a new folder"
            case .outOfDescriptors: "Raise the limit of open files (ulimit -n)"
            case .failed: "Check the path and the disk"
            }
        return StartFailure(
            error.code == .locked ? .configuration : .disk,
            "\(error.operation) in '\(error.directory)' failed: \(error.cause). \(remedy), then run 'millrace restore' "
                + "again")
    }
}
