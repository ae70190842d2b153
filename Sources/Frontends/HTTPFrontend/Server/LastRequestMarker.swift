import NIOCore
import NIOHTTP1

/// Puts `Connection: close` on each request after which the connection must close (RFC 9112, section 9.3).
///
/// ``HTTPServer`` looks only for that, since it does not see the request's version.
final class LastRequestMarker: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias InboundOut = HTTPServerRequestPart

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard case .head(var head) = unwrapInboundIn(data), head.isLast else {
            return context.fireChannelRead(data)
        }
        head.headers.replaceOrAdd(name: "Connection", value: "close")
        context.fireChannelRead(wrapInboundOut(.head(head)))
    }
}

extension HTTPRequestHead {
    /// Whether the connection must close after this request.
    ///
    /// NIO's decoder ignores all that follows a request for another protocol. Proxies pass on their visitors' requests
    /// for WebSockets, and their next question on that connection would never be answered.
    var isLast: Bool { !isKeepAlive || version == .http1_0 || method == .CONNECT || headers.contains(name: "upgrade") }
}
