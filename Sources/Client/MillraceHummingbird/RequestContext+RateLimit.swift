public import Hummingbird
public import MillraceClient

extension RequestContext {
    /// The decision of the innermost ``RateLimitMiddleware`` that has counted the request, while its handler runs.
    public var rateLimit: MillraceClient.Decision? { Admission.enclosing.last?.decision }

    /// The key of the visitor's address, such as `192.0.2.7` or `2001:db8:0:1::/64`, for a permit of your own.
    ///
    /// `proxies` is that of ``RateLimitMiddleware/Key/address(proxies:)``. Throws if the request has no address there.
    public func addressKey(of request: Request, proxies: Int) throws -> String {
        try Visitors(proxies: proxies).address(of: request, context: self)
    }
}
