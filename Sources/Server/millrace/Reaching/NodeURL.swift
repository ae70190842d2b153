import MillraceBasics
import MillraceServer

/// Where a node answers HTTP.
struct NodeURL: Equatable, CustomStringConvertible {
    var address: Address
    var isSecure: Bool = false
    /// What a proxy in front of the node expects before each path; usually empty.
    var prefix: String = ""

    /// The maximum number of nodes in a list.
    static let maximumCount: Int = 64
    private static let defaultPort: Int = 8_081

    var description: String { (isSecure ? "https://" : "") + "\(address)\(prefix)" }

    /// Reads nodes with commas or white space between them. `source` is the flag or variable, for messages.
    static func list(_ text: String, source: String) throws(StartFailure) -> [NodeURL] {
        let items: [Substring] = text.split { $0 == "," || $0.isWhitespace }
        guard (1...maximumCount).contains(items.count) else {
            throw StartFailure(.configuration, "\(source): name 1 to \(maximumCount) nodes, such as 127.0.0.1:8081")
        }
        return try items.map { item throws(StartFailure) in try NodeURL(item, source: source) }
    }

    /// Reads `HOST`, `HOST:PORT`, or a URL as a browser shows it.
    private init(_ text: Substring, source: String) throws(StartFailure) {
        // The message must not repeat a password.
        guard !text.contains("@") else {
            throw StartFailure(
                .configuration, "\(source): omit the user and password, and put a token in MILLRACE_TOKEN")
        }
        var (rest, port): (Substring, Int) = (text, NodeURL.defaultPort)
        if let separator = text.firstRange(of: "://") {
            let scheme: String = text[..<separator.lowerBound].lowercased()
            guard scheme == "http" || scheme == "https" else {
                throw StartFailure(
                    .configuration, "\(source): '\(text)' is not a node's HTTP port: write http:// or https://")
            }
            isSecure = scheme == "https"
            (rest, port) = (text[separator.upperBound...], isSecure ? 443 : 80)
        }
        rest = rest.prefix { $0 != "?" && $0 != "#" }
        let authority: Substring = rest.prefix { $0 != "/" }
        guard !authority.contains("=") else {
            throw StartFailure(
                .configuration, "\(source): '\(text)' is a member of --cluster: write the address of its HTTP port")
        }
        let hasPort: Bool = authority.contains(":") && !authority.hasSuffix("]")
        do { address = try Address(parsing: hasPort ? String(authority) : "\(authority):\(port)") } catch {
            throw StartFailure(.configuration, "\(source): \(error)")
        }
        // MILLRACE_HTTP may say where the node on this machine listens.
        address.host = ["0.0.0.0": "127.0.0.1", "::": "::1"][address.host] ?? address.host
        let ownPaths: [Substring] = ["v1", "metrics", "healthz", "readyz", "openapi.json"]
        prefix = rest[authority.endIndex...].split(separator: "/").prefix { !ownPaths.contains($0) }.map { "/" + $0 }
            .joined()
    }
}
