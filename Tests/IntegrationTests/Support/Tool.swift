import Foundation

/// Programs of other projects, which system tests use as clients and checkers.
enum Tool {
    /// Where a program is. A missing one fails the test, since a skipped test would look like a passed one.
    static func path(_ name: String) throws -> String {
        let folders = ProcessInfo.processInfo.environment["PATH"]?.split(separator: ":") ?? []
        guard let path = folders.map({ "\($0)/\(name)" }).first(where: FileManager.default.isExecutableFile) else {
            throw HarnessError("there is no '\(name)' on the PATH: run .ci/tools once, and then .ci/system")
        }
        return path
    }
}
