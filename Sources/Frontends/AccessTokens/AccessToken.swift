import Crypto
import MillraceBasics

/// A token as a node knows it: a name, the hash of the secret, and what it allows.
///
/// The secret is a random number of 256 bits, and not a password that a person has chosen. Nobody can guess it, so one
/// round of SHA-256 is enough: a slow hash would only protect short passwords.
public struct AccessToken: Hashable, Sendable {
    /// The token's name, as shown in the rule history.
    public let name: String
    public let scopes: [Scope]
    /// The rules under which it may ask for decisions. Each call looks at this.
    public let decides: RuleReach
    let hash: [UInt8]

    /// The length of the random part of a secret, in bytes.
    private static let secretBytes = 32
    /// The first characters of each secret, so that people and scanners recognise one that has leaked.
    package static let secretPrefix = "millrace-token-"

    init(name: String, hash: [UInt8], scopes: [Scope]) {
        self.name = name
        self.hash = hash
        self.scopes = scopes
        decides = AccessToken.reach(of: [.decide], among: scopes)
    }

    /// The token with this secret.
    public init(name: String, secret: String, scopes: [Scope]) {
        self.init(name: name, hash: AccessToken.hash(secret.utf8), scopes: scopes)
    }

    /// Creates a token with a new secret. The returned text is the only copy of the secret.
    public static func random(name: String, scopes: [Scope]) -> (token: AccessToken, secret: String) {
        var generator = SystemRandomNumberGenerator()
        let bytes = (0..<secretBytes).map { _ in UInt8.random(in: 0...255, using: &generator) }
        let secret = secretPrefix + bytes.hexadecimal
        return (AccessToken(name: name, secret: secret, scopes: scopes), secret)
    }

    /// Whether the token grants this scope.
    public func allows(_ scope: Scope) -> Bool { scopes.contains { $0.includes(scope) } }

    /// Whether the token may see the state of a rule's keys. A decision tells as much, and so does a change.
    public func allowsShowingKeys(ofRule rule: String) -> Bool {
        allows(.read(prefix: rule)) || allows(.decide(prefix: rule)) || allows(.keys(prefix: rule))
    }

    /// The rules for which it has a scope of one of these kinds, whose own prefixes do not matter.
    public func reach(of kinds: Scope...) -> RuleReach { AccessToken.reach(of: kinds, among: scopes) }

    /// The rules for which it has any scope. Only their names may appear in an answer.
    public var knownRules: RuleReach { RuleReach(prefixes: scopes.map(\.prefix)) }

    /// Says that it lacks a scope, for protocols whose errors are one line.
    public func refusal(lacking scope: Scope) -> String {
        "the token '\(name)' does not have the scope '\(scope.nameable)'"
    }

    private static func reach(of kinds: [Scope], among scopes: [Scope]) -> RuleReach {
        RuleReach(prefixes: scopes.filter { kinds.contains(where: $0.includesKind) }.map(\.prefix))
    }

    static func hash(_ secret: some Collection<UInt8>) -> [UInt8] { Array(SHA256.hash(data: Array(secret))) }
}

extension [UInt8] {
    var hexadecimal: String {
        reduce(into: "") { text, byte in
            if byte < 16 { text += "0" }
            text += String(byte, radix: 16)
        }
    }

    /// Nil unless the text has two hexadecimal digits for each byte.
    init?(hexadecimal text: some StringProtocol) {
        let digits = text.compactMap { $0.isASCII ? $0.hexDigitValue : nil }
        guard digits.count == text.count, digits.count % 2 == 0 else { return nil }
        self = stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
    }
}
