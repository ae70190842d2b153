import Foundation
import MillraceRuleFiles
import MillraceSystemCalls
import Raft

/// A checksum of the rules files that a node has dealt with, in its data folder.
///
/// If the files differ from the rules in force at a start, it tells whether the files were edited, or the rules.
struct RulesFileMark: Sendable {
    static let name: String = "rules-checksum"

    private let file: URL

    init(folder: String) { file = URL(filePath: folder).appending(path: RulesFileMark.name) }

    static func checksum(of rules: RuleSet) -> UInt64 {
        Snapshot.checksum(of: Array(rules.texts.joined(separator: "\0").utf8))
    }

    /// Nil if the node has never stored one. Blocks.
    func read() -> UInt64? { SmallFile.text(file.path).flatMap { UInt64($0, radix: 16) } }

    /// Blocks.
    func write(_ checksum: UInt64) throws {
        try Data(String(checksum, radix: 16).utf8).write(to: file, options: .atomic)
    }
}
