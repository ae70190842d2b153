import Crypto
import Foundation

/// The secret that the nodes of a cluster share: 32 random bytes.
///
/// A file has one secret per line. A node dials with the first one and accepts all of them, so a secret can be replaced
/// while the cluster runs (docs/operating/security.md).
public struct ClusterSecret: Equatable, Sendable {
    package let bytes: [UInt8]

    /// Every line begins with this, so that no password or other file is taken for a secret.
    private static let prefix = "millrace-secret-1-"
    private static let byteCount = 32
    /// The maximum number of secrets in a file.
    public static let maximumSecrets = 4

    /// A new secret.
    public static func random() -> ClusterSecret {
        ClusterSecret(bytes: SymmetricKey(size: .bits256).withUnsafeBytes { Array($0) })
    }

    package init(bytes: [UInt8]) {
        precondition(bytes.count == Self.byteCount, "a secret has \(Self.byteCount) bytes, not \(bytes.count)")
        self.bytes = bytes
    }

    /// The secret as a line of a file.
    public var line: String { Self.prefix + Data(bytes).base64EncodedString() }

    /// Reads the secrets of a file. Empty lines and lines that begin with `#` are ignored.
    public static func read(_ text: String) throws(InvalidSecret) -> [ClusterSecret] {
        var secrets: [ClusterSecret] = []
        for (i, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
            let line = line.trimmingPrefix(while: \.isWhitespace).prefix { !$0.isWhitespace }
            if line.isEmpty || line.hasPrefix("#") { continue }
            // The message must not repeat the line, because it ends up in logs.
            guard line.hasPrefix(prefix), let data = Data(base64Encoded: String(line.dropFirst(prefix.count))),
                data.count == byteCount
            else { throw InvalidSecret("line \(i + 1) is not a secret; make one with 'millrace secret new'") }
            secrets.append(ClusterSecret(bytes: Array(data)))
        }
        guard !secrets.isEmpty else { throw InvalidSecret("it has no secret; make one with 'millrace secret new'") }
        guard secrets.count <= maximumSecrets else {
            throw InvalidSecret("it has \(secrets.count) secrets; the maximum is \(maximumSecrets)")
        }
        return secrets
    }
}
