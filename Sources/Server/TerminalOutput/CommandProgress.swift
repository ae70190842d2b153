import Foundation
import Synchronization

/// Shows the progress of a long-running command, in the same style for all commands.
///
/// It goes to standard error, so scripts that read the results never see it. A terminal shows one line, which changes.
/// A file or a pipe gets a line when a step begins, and one every ten seconds:
///
///     sweep: 120 of 1000, 2 failed, 35 s to go
///
/// Safe to use from any thread.
package final class CommandProgress: Sendable {
    private let state: Mutex<ProgressText>
    private let isTerminal: Bool

    /// `total` is the number of things to do, if it is known.
    package init(_ command: String, total: Int = 0) {
        isTerminal = isatty(STDERR_FILENO) == 1 && ProcessInfo.processInfo.environment["TERM"] != "dumb"
        state = Mutex(ProgressText(command, total: total, isTerminal: isTerminal, now: CommandProgress.now))
    }

    /// Starts a new step.
    package func begin(_ step: String) {
        state.withLock { show($0.begin(step, now: CommandProgress.now)) }
    }

    /// Records more completed items. `note` replaces the previous note.
    package func advance(by count: Int = 1, _ note: String? = nil) {
        state.withLock { state in
            if let text = state.advance(by: count, note, now: CommandProgress.now) { show(text) }
        }
    }

    /// Prints a result on standard output.
    package func say(_ result: String) {
        state.withLock { _ in
            clear()
            print(result)
            fflush(nil)
        }
    }

    /// Prints a permanent message on standard error.
    package func warn(_ text: String) {
        state.withLock { _ in
            clear()
            write(text + "\n")
        }
    }

    /// Removes the line from a terminal. Call this before the command prints its results.
    package func end() { state.withLock { _ in clear() } }

    private static var now: Double { ProcessInfo.processInfo.systemUptime }

    private func clear() { if isTerminal { write("\r\u{1B}[K") } }

    private func show(_ text: String) {
        guard isTerminal else { return write(text.visible + "\n") }
        var size = winsize()
        let isKnown = ioctl(STDERR_FILENO, UInt(TIOCGWINSZ), &size) == 0 && size.ws_col > 1
        // A longer line would wrap, and could not be replaced.
        let width = isKnown ? Int(size.ws_col) - 1 : 79
        let line = text.visible
        // If the command fails, its message begins where the cursor is: in the first column.
        write("\r" + (line.columns > width ? line.fitted(to: width) : line) + "\u{1B}[K\r")
    }

    private func write(_ text: String) { FileHandle.standardError.write(Data(text.utf8)) }
}
