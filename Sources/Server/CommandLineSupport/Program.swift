public import Foundation

/// The path of another program of this package. It is in the same folder as the running one, in a build and after
/// installation.
public func program(_ name: String) -> URL { ownProgram.deletingLastPathComponent().appending(path: name) }

/// The path of the running program.
public let ownProgram: URL =
    (Bundle.main.executableURL ?? URL(filePath: programArguments[0])).resolvingSymlinksInPath()

/// The name of the running program, and its arguments. On Linux, Swift finds none if a preloaded library has changed
/// the environment.
public let programArguments: [String] = {
    guard CommandLine.arguments.isEmpty else { return CommandLine.arguments }
    let bytes: Data = (try? FileHandle(forReadingAtPath: "/proc/self/cmdline")?.readToEnd()) ?? Data()
    return bytes.dropLast().split(separator: 0, omittingEmptySubsequences: false).map {
        String(decoding: $0, as: UTF8.self)
    }
}()
