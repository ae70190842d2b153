/// Where the key of a visitor comes from when a reverse proxy asks about it.
public enum KeySource: Hashable, Sendable {
    /// The visitor's IP address.
    case address
    /// The value of the header field with this name.
    case header(String)

    /// The longest name of a header field, in bytes.
    public static let maximumHeaderLength: Int = 128

    /// Parts of the names of header fields that carry credentials.
    private static let secretWords: [String] = [
        "key", "token", "secret", "auth", "cookie", "session", "pass", "credential", "jwt", "bearer", "signature",
        "assertion", "licen", "ticket",
    ]
    /// A name with one of these ends says who has authenticated, as `X-Auth-Request-Email` does.
    private static let plainEnds: [String] = [
        "user", "username", "userid", "email", "name", "subject", "group", "groups", "keyid", "clientid", "tenant",
        "tenantid", "customerid", "accountid",
    ]

    /// Whether the name of its header field says that the keys are credentials.
    package var isCredential: Bool {
        guard case .header(let name) = self else { return false }
        let letters: [UInt8] = name.lowercased().utf8.filter { $0 != UInt8(ascii: "-") && $0 != UInt8(ascii: "_") }
        return !KeySource.plainEnds.contains { letters.suffix($0.utf8.count).elementsEqual($0.utf8) }
            && KeySource.secretWords.contains { word in
                letters.indices.contains { letters[$0...].starts(with: word.utf8) }
            }
    }

    /// Whether its keys begin with a scheme, as `Bearer abc` does.
    package var hasScheme: Bool {
        if case .header(let name) = self { name.lowercased() == "authorization" } else { false }
    }

    /// Whether HTTP allows a field of this name, and it is not too long.
    static func isHeaderName(_ name: String) -> Bool {
        (1...maximumHeaderLength).contains(name.utf8.count)
            && name.utf8.allSatisfy { (0x21...0x7E).contains($0) && !#""(),/:;<=>?@[\]{}"#.utf8.contains($0) }
    }
}
