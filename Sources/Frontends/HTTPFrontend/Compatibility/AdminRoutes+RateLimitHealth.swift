import HummingbirdCore
import NIOCore

extension AdminRoutes {
    /// Answers `GET /healthcheck` as envoyproxy/ratelimit does: some probes compare the body.
    func rateLimitHealth() throws(Problem) -> Response {
        _ = try readyz()
        return AdminRoutes.ok(ByteBuffer(string: "OK"), type: "text/plain; charset=utf-8")
    }
}
