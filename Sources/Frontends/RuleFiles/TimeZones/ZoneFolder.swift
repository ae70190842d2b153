import Foundation
import MillraceLimiterCore

/// The machine's table of time zones.
struct ZoneFolder {
    private let path: String
    /// Such as `2026f`.
    let version: String

    private static let standardPath: String = ProcessInfo.processInfo.environment["TZDIR"] ?? "/usr/share/zoneinfo"
    private static let maximumFileBytes: Int = 64 << 10

    /// Nil unless there is a table that says that it is newer than the version `other`.
    init?(at path: String = ZoneFolder.standardPath, newerThan other: String) {
        let head: [UInt8] = Self.read(path + "/tzdata.zi", upTo: 64) ?? Self.read(path + "/+VERSION", upTo: 64) ?? []
        let line = String(decoding: head.prefix { $0 != UInt8(ascii: "\n") }, as: UTF8.self)
        (self.path, version) = (path, String(line.split(separator: " ").last ?? ""))
        guard Int(version.prefix(4)) != nil, version > other else { return nil }
    }

    /// Nil if the table has no readable zone of this name.
    func zone(_ name: String) -> TimeZoneRules? {
        // Callers choose the name, so it must not lead out of the folder, or to copies such as `right/…`.
        let parts: [Substring] = name.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.allSatisfy({ $0.first?.isUppercase == true }) else { return nil }
        return Self.read(path + "/" + name, upTo: Self.maximumFileBytes).flatMap { ZoneFile($0)?.rules(name: name) }
    }

    private static func read(_ path: String, upTo count: Int) -> [UInt8]? {
        guard let file = FileHandle(forReadingAtPath: path) else { return nil }
        defer { try? file.close() }
        return (try? file.read(upToCount: count)).map { Array($0) }
    }
}
