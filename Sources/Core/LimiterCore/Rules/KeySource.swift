/// Where the key of a visitor comes from when a reverse proxy asks about it.
public enum KeySource: Hashable, Sendable {
    /// The visitor's IP address.
    case address
    /// The value of the header field with this name.
    case header(String)

    /// The longest name of a header field, in bytes.
    public static let maximumHeaderLength: Int = 128

    /// Whether HTTP allows a field of this name, and it is not too long.
    static func isHeaderName(_ name: String) -> Bool {
        (1...maximumHeaderLength).contains(name.utf8.count)
            && name.utf8.allSatisfy { (0x21...0x7E).contains($0) && !#""(),/:;<=>?@[\]{}"#.utf8.contains($0) }
    }
}
