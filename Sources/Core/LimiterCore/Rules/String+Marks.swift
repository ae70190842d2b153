extension String {
    /// The maximum number of combining marks in a row. No language needs more: Unicode's annex 15, section 13.
    package static let maximumMarks = 30

    /// The bytes as text; nil if they are not UTF-8, or have more than ``maximumMarks`` in a row.
    package init?(plainText bytes: [UInt8]) {
        guard let text = String(validating: bytes, as: UTF8.self), !text.hasTooManyMarks else { return nil }
        self = text
    }

    /// Whether it has more than ``maximumMarks`` in a row. Never compare or hash such a string: Swift sorts the marks
    /// first, which takes quadratic time.
    package var hasTooManyMarks: Bool {
        // The first mark is U+0300.
        guard utf8.count > 2 * String.maximumMarks, utf8.contains(where: { $0 >= 0xCC }) else { return false }
        var run = 0
        for scalar in unicodeScalars {
            let properties = scalar.properties
            let isMark = properties.generalCategory == .nonspacingMark || properties.generalCategory == .spacingMark
            run = isMark ? run + 1 : 0
            if run > String.maximumMarks { return true }
        }
        return false
    }
}
