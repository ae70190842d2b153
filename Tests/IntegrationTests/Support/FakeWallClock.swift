import Foundation

/// A wall clock that a test can move, for processes with ``environment``. Their monotonic clocks stay true.
final class FakeWallClock {
    private let folder: TemporaryFolder
    private let library: String
    /// It starts at noon on 15 June 2027, so that no month ends during a test.
    private let base: Int = 1_813_060_800 - Int(Date().timeIntervalSince1970)
    private(set) var error: Int = 0

    init() throws {
        let paths: [String] = ["x86_64", "aarch64"].map { "/usr/lib/\($0)-linux-gnu/faketime/libfaketimeMT.so.1" }
        guard let library = paths.first(where: FileManager.default.fileExists) else {
            throw HarnessError("there is no libfaketime: run .ci/tools once, and then .ci/system")
        }
        (self.library, folder) = (library, try TemporaryFolder())
        try set(error: 0)
        FakeWallClock.removeLeftovers()
    }

    deinit { FakeWallClock.removeLeftovers() }

    /// A killed process leaves the library's shared memory behind, and a later one with its number could not start.
    private static func removeLeftovers() {
        let files: FileManager = .default
        for name in (try? files.contentsOfDirectory(atPath: "/dev/shm")) ?? [] {
            guard let pid = name.wholeMatch(of: #/(?:sem\.faketime_sem|faketime_shm)_(\d+)/#)?.1,
                !files.fileExists(atPath: "/proc/\(pid)")
            else { continue }
            try? files.removeItem(atPath: "/dev/shm/\(name)")
        }
    }

    var environment: [String: String] {
        [
            "LD_PRELOAD": library, "FAKETIME_TIMESTAMP_FILE": folder.file("offset"), "FAKETIME_NO_CACHE": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0", "NO_FAKE_STAT": "1",
        ]
    }

    /// What it shows, in seconds since 1970.
    var now: Int { Int(Date().timeIntervalSince1970) + base + error }

    /// Makes it jump, so that it is this many seconds ahead.
    func set(error: Int) throws {
        self.error = error
        _ = try folder.write("offset", "\(base + error < 0 ? "" : "+")\(base + error)\n")
    }
}
