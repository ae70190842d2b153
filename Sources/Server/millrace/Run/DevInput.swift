import Foundation
import MillraceFaultFiles

/// The standard input of `millrace dev` and of its nodes.
enum DevInput {
    /// Reads it on a thread of its own. `readLine` would hold a lock while it waits, for which `say` would wait too.
    static func follow(
        onLine: @escaping @Sendable (String) -> Void = { _ in }, atEnd: @escaping @Sendable () -> Void
    ) {
        Thread.detachNewThread {
            var line: [UInt8] = []
            var byte: UInt8 = 0
            while case let count = read(STDIN_FILENO, &byte, 1), count > 0 || count < 0 && errno == EINTR {
                guard count > 0 else { continue }
                if byte == UInt8(ascii: "\n") {
                    onLine(String(decoding: line, as: UTF8.self))
                    line = []
                } else if line.count <= FaultPlan.maximumBytes {
                    // The reader of scenarios refuses a line that is cut off here.
                    line.append(byte)
                }
            }
            atEnd()
        }
    }
}
