public import HTTPTypes
public import Hummingbird

extension RateLimitMiddleware {
    /// How to derive a request's key.
    public struct Key: Sendable {
        /// Nil if all requests count by their address.
        private var extract: (@Sendable (Request, Context) -> String?)?
        private var visitors = Visitors(proxies: nil)
        var client: @Sendable (Request, Context) -> String? = { _, _ in nil }
        var plan: @Sendable (Request, Context) -> String? = { _, _ in nil }

        /// Counts by whatever `extract` returns. If that is nil or empty, the request counts by its address: see
        /// ``orAddress(proxies:)``.
        public init(_ extract: @escaping @Sendable (Request, Context) -> String?) { self.extract = extract }

        private init(visitors: Visitors) { self.visitors = visitors }

        /// Counts by the visitor's IP address. One IPv6 host usually has a whole /64 network, so that network counts as
        /// one address.
        ///
        /// `proxies` is the number of proxies in front of the application, each of which adds to `X-Forwarded-For`.
        /// With 0, the address is that of the connection, and the context must be a `RemoteAddressRequestContext`.
        public static func address(proxies: Int) -> Key { Key(visitors: Visitors(proxies: proxies)) }

        /// Counts by the value of a header field, such as the user's name that a gateway has checked.
        ///
        /// Never count by a value that callers can choose freely.
        public static func header(_ name: HTTPField.Name) -> Key { Key { request, _ in request.headers[name] } }

        /// Uses one bucket for all requests.
        public static func shared(_ key: String) -> Key { Key { _, _ in key } }

        /// Says where the address of a request without a key is, as ``address(proxies:)`` does.
        ///
        /// Without this, such a request is an error.
        public func orAddress(proxies: Int) -> Key {
            var key: Key = self
            key.visitors = Visitors(proxies: proxies)
            return key
        }

        /// Also names the client that asks. The clients of a key share its slots by the rule's `weights`.
        ///
        /// All requests for which `name` returns nil count as one client.
        public func withClient(_ name: @escaping @Sendable (Request, Context) -> String?) -> Key {
            var key: Key = self
            key.client = name
            return key
        }

        /// Also names the plan of each request; nil or an empty name names none.
        ///
        /// Take it from the login, or from a header field that your gateway sets. Never let callers choose it. A plan
        /// that is stored for the key wins.
        public func withPlan(_ name: @escaping @Sendable (Request, Context) -> String?) -> Key {
            var key: Key = self
            key.plan = name
            return key
        }

        func text(for request: Request, context: Context) throws -> String {
            guard let extract else { return try visitors.address(of: request, context: context) }
            return try visitors.key(for: extract(request, context) ?? "", of: request, context: context)
        }
    }
}
