import MillraceBasics
import MillraceLimiterCore

/// The tokens of a file: one per line, as `NAME sha256:HASH SCOPE…`. Empty lines and lines that begin with `#` are
/// ignored.
///
/// Two tokens may have the same name. So a token can be replaced while both are valid.
public struct TokenList: Equatable, Sendable {
    public private(set) var tokens: [AccessToken] = []
    /// The same tokens by the beginnings of their hashes.
    private var byHash: [UInt64: [AccessToken]] = [:]

    /// The maximum length of a file, in bytes.
    public static let maximumBytes = 2 << 20
    /// The maximum number of tokens in a file: two for each of the most rules that a cluster can have.
    public static let maximumTokens = 8_192
    /// The maximum number of scopes of one token.
    static let maximumScopes = 64

    private static let hashPrefix = "sha256:"
    private static let hashBytes = 32

    public init(_ text: String) throws(InvalidTokenFile) {
        guard text.utf8.count <= TokenList.maximumBytes else {
            throw InvalidTokenFile("the file is longer than \(TokenList.maximumBytes) bytes")
        }
        guard !text.utf8.contains(0) else {
            throw InvalidTokenFile("the file has bytes of 0: save it as UTF-8, not as UTF-16")
        }
        for (i, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
            // Files that were joined may have a byte order mark in any line.
            let words = line.trimmingPrefix("\u{FEFF}").split(whereSeparator: \.isWhitespace)
            guard let first = words.first, !first.hasPrefix("#") else { continue }
            guard tokens.count < TokenList.maximumTokens else {
                throw InvalidTokenFile("there are more than \(TokenList.maximumTokens) tokens", line: i + 1)
            }
            do { tokens.append(try TokenList.token(words)) } catch {
                throw InvalidTokenFile(error.reason, line: i + 1)
            }
        }
        byHash = Dictionary(grouping: tokens) { TokenList.beginning(of: $0.hash) }
    }

    private static func beginning(of hash: [UInt8]) -> UInt64 { hash.prefix(8).reduce(0) { $0 << 8 | UInt64($1) } }

    /// Parses one line. Errors never quote it, because it may contain the secret by mistake.
    private static func token(_ words: [Substring]) throws(InvalidTokenFile) -> AccessToken {
        guard Rule.isName(String(words[0])) else {
            throw InvalidTokenFile(
                "the name may have 1 to \(Rule.maximumNameLength) characters of a-z, 0-9, '.', '_' and '-'")
        }
        guard words.count > 1, words[1].hasPrefix(hashPrefix),
            let hash = [UInt8](hexadecimal: words[1].dropFirst(hashPrefix.count)), hash.count == hashBytes
        else {
            throw InvalidTokenFile(
                "after the name, write '\(hashPrefix)' with \(2 * hashBytes) hexadecimal digits: 'millrace token new' "
                    + "prints such a line")
        }
        guard (1...maximumScopes).contains(words.count - 2) else {
            throw InvalidTokenFile("a token has 1 to \(maximumScopes) scopes: \(Scope.choices)")
        }
        var scopes: [Scope] = []
        for (i, word) in words.dropFirst(2).enumerated() {
            guard let scope = Scope(word) else {
                throw InvalidTokenFile("scope \(i + 1) of the token is not \(Scope.choices)")
            }
            scopes.append(scope)
        }
        return AccessToken(name: String(words[0]), hash: hash, scopes: scopes)
    }

    /// The line of a file that describes this token.
    public static func line(of token: AccessToken) -> String {
        "\(token.name) \(hashPrefix)\(token.hash.hexadecimal) \(token.scopes.map(\.description).joined(separator: " "))"
    }

    /// The token with this hash, and with this name if one is given.
    ///
    /// Its timing depends only on hashes, and a near match of a hash says nothing about the secret.
    func token(hash: [UInt8], name: String?) -> AccessToken? {
        byHash[TokenList.beginning(of: hash)]?.last {
            $0.hash.isSameSecret(as: hash) && (name == nil || name == $0.name)
        }
    }

    func contains(_ token: AccessToken) -> Bool { byHash[TokenList.beginning(of: token.hash)]?.contains(token) == true }
}
