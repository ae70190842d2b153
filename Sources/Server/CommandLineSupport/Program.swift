public import Foundation

/// The path of another program of this package. It is in the same folder as the running one, in a build and after
/// installation.
public func program(_ name: String) -> URL {
    let own = Bundle.main.executableURL ?? URL(filePath: CommandLine.arguments[0])
    return own.resolvingSymlinksInPath().deletingLastPathComponent().appending(path: name)
}
