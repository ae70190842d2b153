import Foundation
import MillraceServer
import MillraceSystemCalls

/// Writes to the standard output. A full disk must not leave half an export without an error.
func writeOutput(_ data: Data) throws(StartFailure) {
    do { try FileHandle.standardOutput.write(contentsOf: data) } catch {
        throw StartFailure(
            .failed, "the output is incomplete, because it cannot be written: \(error.localizedDescription)")
    }
}

/// Waits until the standard output is on the disk, if it is a file.
func syncOutput() throws(StartFailure) {
    // Pipes and terminals have nothing to sync.
    guard DiskCalls.sync(STDOUT_FILENO) != 0, case let code = errno, code != EINVAL, code != EROFS else { return }
    throw StartFailure(.failed, "the output may be incomplete: \(String(cString: strerror(code)))")
}
