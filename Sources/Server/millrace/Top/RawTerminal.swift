import Foundation
import MillraceServer

/// This process's terminal in raw, full-screen mode.
final class RawTerminal: Sendable {
    private let before: termios
    /// The bytes from the keyboard.
    let keys: AsyncStream<UInt8>

    init() throws {
        var settings = termios()
        guard tcgetattr(STDIN_FILENO, &settings) == 0 else {
            throw StartFailure(.failed, "the terminal cannot be used: pipe the output through 'cat' for plain lines")
        }
        before = settings
        settings.c_lflag &= ~tcflag_t(ICANON | ECHO | ISIG)
        tcsetattr(STDIN_FILENO, TCSANOW, &settings)
        let (stream, continuation) = AsyncStream.makeStream(of: UInt8.self, bufferingPolicy: .bufferingOldest(64))
        keys = stream
        // Reading blocks, so it has a thread of its own, which ends with the process.
        Thread.detachNewThread {
            var bytes = [UInt8](repeating: 0, count: 64)
            while case let count = read(STDIN_FILENO, &bytes, 64), count > 0 {
                // Arrow and function keys arrive as an escape with more bytes behind it. They are not the Escape key.
                if count > 2, bytes[0] == 27, "[O".utf8.contains(bytes[1]) { continue }
                for byte in bytes.prefix(count) { continuation.yield(byte) }
            }
            continuation.finish()
        }
        // Switch to the alternate screen and hide the cursor.
        RawTerminal.write("\u{1B}[?1049h\u{1B}[?25l")
    }

    /// Restores the terminal's original state.
    func restore() {
        RawTerminal.write("\u{1B}[?25h\u{1B}[?1049l")
        var settings = before
        tcsetattr(STDIN_FILENO, TCSANOW, &settings)
    }

    /// Redraws the screen. `lines` gets the number of columns and rows.
    func show(_ lines: (_ columns: Int, _ rows: Int) -> [String]) {
        var size = winsize()
        let isKnown = ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0 && size.ws_col > 0 && size.ws_row > 0
        let picture = isKnown ? lines(Int(size.ws_col), Int(size.ws_row)) : lines(80, 24)
        // Each line clears the rest of its row, and the last one clears the rows below. This avoids flicker.
        RawTerminal.write("\u{1B}[H" + picture.joined(separator: "\u{1B}[K\r\n") + "\u{1B}[K\u{1B}[J")
    }

    private static func write(_ text: String) { FileHandle.standardOutput.write(Data(text.utf8)) }
}
