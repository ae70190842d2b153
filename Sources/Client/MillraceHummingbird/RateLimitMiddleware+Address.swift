public import Hummingbird
import MillraceWire
import NIOCore

extension RateLimitMiddleware.Key where Context: RemoteAddressRequestContext {
    /// Counts by the caller's IP address, against floods from callers that have not logged in.
    ///
    /// One IPv6 host usually has a whole /64 network, so that network counts as one address. Behind a proxy, all
    /// requests have the proxy's address: use ``header(_:)`` with a field that the proxy sets.
    public static var address: Self {
        Self { _, context in context.remoteAddress?.countedAddress }
    }
}
