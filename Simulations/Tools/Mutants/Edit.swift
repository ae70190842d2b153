/// One change to the text of one source file.
///
/// The original text must occur exactly once in its file; spaces and line breaks do not count. A test checks that.
/// If it occurs more often, `within` is a longer text that occurs once and contains it once.
package struct Edit: Sendable {
    package enum Kind: Sendable {
        /// An expression replaces another one of the same type.
        case expression
        /// Statements replace zero or more other statements. They declare nothing that later lines need.
        case statements
        /// Statements are added in front of the original text, which stays.
        case insertion
    }

    package let kind: Kind
    /// The path relative to the repository root.
    package let file: String
    package let original: String
    package let replacement: String
    package let within: String?

    static func expression(
        _ original: String, becomes replacement: String, within: String? = nil, in file: String
    ) -> Edit {
        Edit(kind: .expression, file: file, original: original, replacement: replacement, within: within)
    }

    static func statements(
        _ original: String, become replacement: String, within: String? = nil, in file: String
    ) -> Edit {
        Edit(kind: .statements, file: file, original: original, replacement: replacement, within: within)
    }

    static func remove(_ original: String, within: String? = nil, in file: String) -> Edit {
        statements(original, become: "", within: within, in: file)
    }

    static func insert(_ added: String, before original: String, within: String? = nil, in file: String) -> Edit {
        Edit(kind: .insertion, file: file, original: original, replacement: added, within: within)
    }
}
