import Foundation
import MillraceServer

/// A wall clock for the nodes that a benchmark can set. It needs Debian's package `faketime`.
struct WrongClock: Sendable {
    private let file: URL
    private let library: String

    init(in folder: URL) throws {
        let paths: [String] = ["x86_64", "aarch64"].map { "/usr/lib/\($0)-linux-gnu/faketime/libfaketimeMT.so.1" }
        guard let library = paths.first(where: FileManager.default.fileExists) else {
            throw StartFailure(.failed, "setting the nodes' clocks needs libfaketime: install the package 'faketime'")
        }
        (self.library, file) = (library, folder.appending(path: "clock"))
        try set(behindBy: 0)
    }

    var environment: [String: String] {
        [
            "LD_PRELOAD": library, "FAKETIME_TIMESTAMP_FILE": file.path, "FAKETIME_CACHE_DURATION": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0", "NO_FAKE_STAT": "1",
        ]
    }

    /// The nodes see it within two seconds.
    func set(behindBy seconds: Int) throws { try "-\(seconds)\n".write(to: file, atomically: true, encoding: .utf8) }
}
