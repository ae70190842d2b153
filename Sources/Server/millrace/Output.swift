import Foundation
import MillraceServer

/// Writes to the standard output. A full disk must not leave half an export without an error.
func writeOutput(_ data: Data) throws(StartFailure) {
    do { try FileHandle.standardOutput.write(contentsOf: data) } catch {
        throw StartFailure(
            .failed, "the output is incomplete, because it cannot be written: \(error.localizedDescription)")
    }
}
