/// Why a JSON text is invalid, and where.
package struct ScanError: Error, Equatable {
    /// The offset from the start of the text, in bytes.
    package var offset: Int
    package var message: String
    /// Whether the text has the right form, but cannot be used, such as one that names an unknown time zone.
    package var isOfMeaning: Bool

    package init(offset: Int, message: String, isOfMeaning: Bool = false) {
        (self.offset, self.message, self.isOfMeaning) = (offset, message, isOfMeaning)
    }
}
