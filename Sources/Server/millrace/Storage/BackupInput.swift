import Foundation
import MillraceBasics
import MillraceClusterState
import MillraceServer

/// The file or the pipe from which a restore reads its backup.
struct BackupInput {
    /// A path, or `-` for the standard input.
    let file: String

    private static let pieceBytes: Int = 1 << 20

    /// What messages call it.
    var name: String { file == "-" ? "the standard input" : "'\(file)'" }

    /// Throws if it is not a whole backup, or if there is surely too little memory to restore it.
    func read() throws(StartFailure) -> Backup {
        guard let stream = file == "-" ? fdopen(STDIN_FILENO, "r") : fopen(file, "r") else { throw failure(errno) }
        defer { fclose(stream) }
        let bytes: [UInt8] = try collect { () throws(StartFailure) -> [UInt8] in
            var piece: [UInt8] = [UInt8](repeating: 0, count: Self.pieceBytes)
            let count: Int = Int(fread(&piece, 1, .init(Self.pieceBytes), stream))
            guard ferror(stream) == 0 else { throw failure(errno) }
            piece.removeLast(Self.pieceBytes - count)
            return piece
        }
        do { return try Backup(decoding: consume bytes) } catch {
            throw StartFailure(.configuration, "cannot restore \(name): \(error)")
        }
    }

    /// Joins the pieces up to the first empty one.
    private func collect(_ nextPiece: () throws(StartFailure) -> [UInt8]) throws(StartFailure) -> [UInt8] {
        let memory: RestoreMemory = RestoreMemory(bytes: AvailableMemory.bytes)
        // A pipe does not tell its length, and one array that grows would reserve up to twice as much.
        var pieces: [[UInt8]] = []
        var count: Int = 0
        while case let piece = try nextPiece(), !piece.isEmpty {
            // Another kind of file is refused as such, however large it is.
            guard count > 0 || piece.starts(with: "millrace backup".utf8) else { return piece }
            count += piece.count
            try memory.checkCanHold(backupBytes: count)
            pieces.append(piece)
        }
        if let warning: String = memory.warning(backupBytes: count) { warn(warning) }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(count)
        for piece in pieces { bytes += piece }
        return bytes
    }

    private func failure(_ code: CInt) -> StartFailure {
        let remedy: String =
            switch code {
            case ENOENT, ENOTDIR: ": check the path"
            case EISDIR: ": for a data folder, run 'millrace backup --from-data' first"
            default: ""
            }
        return StartFailure(.configuration, "cannot read \(name) (\(String(cString: strerror(code))))\(remedy)")
    }
}
