public import MillraceLimiterCore

/// Reads rules from YAML or JSON, and writes them. Errors name the line and column of every problem.
///
/// Rules survive a round trip: parsing the output of ``yaml(_:)`` or ``json(_:)-(Rule)`` gives equal rules.
public enum RuleFile {
    /// The format of a rules file.
    public enum Format: Sendable {
        case yaml
        case json
    }

    /// The maximum length of a file, in bytes.
    public static let maximumBytes = 4 << 20
    /// The maximum number of tokens of a rate or a burst.
    public static let maximumTokens: Int64 = 1_000_000_000_000
    /// The maximum rate, in tokens per second.
    public static let maximumTokensPerSecond: Int64 = 1_000_000_000
    /// The shortest period of a rate, in nanoseconds: a millisecond.
    public static let minimumPeriod: Int64 = 1_000_000
    /// The longest period of a rate, in nanoseconds: 366 days.
    public static let maximumPeriod: Int64 = 366 * 86_400_000_000_000

    /// Parses a file of the form `{rules: […]}`. `file` is its name in messages.
    ///
    /// If `format` is nil, a name that ends with `.json` means JSON, and any other name means YAML. The error lists all
    /// problems, not only the first. Complexity: O(n) in the length of the text.
    public static func parse(_ text: String, file: String, format: Format? = nil) throws(RuleFileError) -> [Rule] {
        try rules(in: document(text, file: file, format: format ?? self.format(ofFile: file)), file: file)
    }

    static func rules(in document: (root: Document, isJSON: Bool), file: String) throws(RuleFileError) -> [Rule] {
        var reader = RuleReader(file: file)
        reader.isJSON = document.isJSON
        let rules = reader.rules(of: document.root)
        if let error = reader.error { throw error }
        return rules
    }

    static func format(ofFile name: String) -> Format { name.lowercased().hasSuffix(".json") ? .json : .yaml }

    /// Parses one rule, a JSON object. If `name` is given, the object may omit its name, but must not contain another
    /// one.
    public static func parseOne(
        json text: String, file: String = "rule", name: String? = nil
    ) throws(RuleFileError) -> Rule {
        var reader = RuleReader(file: file)
        reader.isJSON = true
        let document = try document(text, file: file, format: .json)
        let rule = reader.rule(document.root, path: "rule", givenName: name)
        if let error = reader.error { throw error }
        guard let rule else { preconditionFailure("no problem was reported, but the rule is missing") }
        return rule
    }

    static func document(
        _ text: String, file: String, format: Format
    ) throws(RuleFileError) -> (root: Document, isJSON: Bool) {
        do throws(DocumentError) {
            var aliasBytes: Int = 0
            let (roots, isJSON) = try TextFile(name: file, text: text).parsed(as: format, aliasBytes: &aliasBytes)
            guard let root = try YAMLDocument.single(roots) else {
                throw DocumentError(
                    position: .start, message: "the file is empty: expected 'rules:' and a list of rules")
            }
            return (root, isJSON)
        } catch {
            throw RuleFileError(file: file, at: error.position, error.message)
        }
    }
}
