import HTTPTypes
import Hummingbird
import Logging
import MillraceClient
import MillraceLimiterCore
import MillraceWire
import NIOCore
import Synchronization

/// Finds out who has sent a request, and spells its key as the nodes do for a proxy's visitors.
struct Visitors: Sendable {
    /// The number of proxies in front of the application; nil if it has not said so.
    let proxies: Int?

    private static let forwardedFor = HTTPField.Name("X-Forwarded-For")!
    private static let addressPrefix: String = "address:"
    private static let hasWarned = Atomic<Bool>(false)

    /// The key that counts for the one that the application has found, which may be empty. With the prefixes, no key
    /// can use up the tokens of another's address, or of a customer whose fingerprint a visitor has seen.
    func key(for found: String, of request: Request, context: some RequestContext) throws -> String {
        if found.isEmpty { return try Self.addressPrefix + address(of: request, context: context) }
        let isAnothers: Bool =
            found.utf8.starts(with: Self.addressPrefix.utf8) || KeyFingerprint.isFingerprint(found.utf8)
        return isAnothers ? "header:" + found : found
    }

    func address(of request: Request, context: some RequestContext) throws -> String {
        let entries: [Substring] = request.headers[values: Self.forwardedFor].flatMap {
            $0.split(separator: ",", omittingEmptySubsequences: false)
        }
        guard let proxies, proxies != 0 else { return try connection(in: context, isForwarded: !entries.isEmpty) }
        // Each proxy appends the address of its caller. The visitor may have written the entries before those.
        guard proxies > 0, proxies <= entries.count, let key = Self.address(in: entries[entries.count - proxies]) else {
            throw Self.mistake("'proxies' is \(proxies), but X-Forwarded-For does not end with that many addresses")
        }
        return key
    }

    private func connection(in context: some RequestContext, isForwarded: Bool) throws -> String {
        // A proxy need not send X-Forwarded-For, so its absence proves nothing.
        if proxies == nil {
            throw Self.mistake("a request without a key counts by its address, but 'proxies' is not set")
        }
        if isForwarded, !Self.hasWarned.exchange(true, ordering: .relaxed) {
            context.logger.warning(
                "'proxies' is 0, so X-Forwarded-For is ignored. If a proxy has sent it, its visitors share one limit")
        }
        guard let key = (context as? any RemoteAddressRequestContext)?.remoteAddress?.countedAddress else {
            throw Self.mistake(
                "the connection has no IP address, as on a Unix socket, or without a RemoteAddressRequestContext")
        }
        return key
    }

    /// Some proxies add a port, with or without brackets, and a zone.
    private static func address(in entry: Substring) -> String? {
        let host: Substring = entry.drop(while: \.isWhitespace).prefix { $0 != "%" && !$0.isWhitespace }
        let spellings: [Substring] =
            host.first == "["
            ? [host.dropFirst().prefix { $0 != "]" }] : [host, host[..<(host.lastIndex(of: ":") ?? host.endIndex)]]
        return spellings.compactMap { (try? SocketAddress(ipAddress: String($0), port: 0))?.countedAddress }.first
    }

    private static func mistake(_ fault: String) -> MillraceClientError {
        MillraceClientError(
            .invalidConfiguration,
            "\(fault): in the key's address(proxies:) or orAddress(proxies:), write 0 if visitors connect to this "
                + "server directly, or 1 behind one proxy that adds to X-Forwarded-For (in nginx: proxy_set_header "
                + "X-Forwarded-For $proxy_add_x_forwarded_for;)")
    }
}
