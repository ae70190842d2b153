import Foundation

/// Prints a line and flushes it, so that it appears at once in a file or a pipe, too.
public func say(_ text: String) {
    print(text)
    fflush(nil)
}
