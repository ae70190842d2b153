import Foundation
import MillraceBasics
import MillraceClusterState
import MillraceCommandLineSupport
import MillraceServer

/// Checks a backup as it arrives, and writes it to a new file or to the standard output.
final class BackupOutput {
    private enum Place {
        case file(BackupFile)
        case standardOutput
    }

    private let place: Place
    private var check: Backup.Check = Backup.Check()
    private(set) var bytes: Int = 0

    /// A node may share the disk. One sync of a whole large backup would hold up its log for seconds.
    private static let bytesPerSync: Int = 2 << 20

    /// `-` names the standard output. Throws if that is a terminal, or if there is a file with the name.
    init(_ name: String) throws(StartFailure) {
        guard name != "-" || isatty(STDOUT_FILENO) == 0 else {
            throw StartFailure(.usage, "a backup is not text: send the standard output to a file or a pipe")
        }
        place = name == "-" ? .standardOutput : .file(try BackupFile(name))
    }

    /// What is left if the backup is not whole, for the message of that failure.
    var remains: String {
        switch place {
        case .file: "nothing was saved"
        case .standardOutput: "the output cannot be restored"
        }
    }

    func append(_ part: [UInt8]) throws(StartFailure) {
        check.add(part)
        for start in stride(from: 0, to: part.count, by: Self.bytesPerSync) {
            let piece: Data = Data(part[start...].prefix(Self.bytesPerSync))
            let needsSync: Bool = (bytes + piece.count) / Self.bytesPerSync > bytes / Self.bytesPerSync
            bytes += piece.count
            switch place {
            case .file(let file):
                try file.append(piece)
                if needsSync { try file.sync() }
            case .standardOutput:
                try writeOutput(piece)
                if needsSync { try syncOutput() }
            }
        }
    }

    /// Throws unless the parts are a whole backup.
    func finish() throws(StartFailure) {
        do { try check.finish() } catch { throw StartFailure(.failed, "\(error), so \(remains)") }
        switch place {
        case .file(let file):
            try file.finish()
            say("saved \(bytes) bytes in \(file.name)")
        case .standardOutput:
            try syncOutput()
        }
    }
}
