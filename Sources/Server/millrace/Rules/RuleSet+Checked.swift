import Foundation
import MillraceRuleFiles
import MillraceServer

extension RuleSet {
    /// Loads files for a command: it prints their warnings, and their problems end it with the code for that.
    static func checked(_ load: () throws(RuleFileError) -> RuleSet) throws(StartFailure) -> RuleSet {
        let set: RuleSet
        do { set = try load() } catch { throw StartFailure(.configuration, "\(error)") }
        for warning in set.warnings { warn(warning.description) }
        return set
    }
}

/// Prints a warning on standard error.
func warn(_ text: String) { FileHandle.standardError.write(Data("millrace: warning: \(text)\n".utf8)) }
