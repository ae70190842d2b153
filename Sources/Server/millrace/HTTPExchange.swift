import MillraceBasics
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL

/// One HTTP/1.1 request and its answer, on a connection of their own.
///
/// The commands need no pool, redirects, compression or proxies. A full client would add a dozen modules to the build.
struct HTTPExchange {
    let address: Address
    /// Nil for plain HTTP.
    let tls: TLSConfiguration?
    let connectTimeout: TimeAmount
    /// The longest wait for the next part of the answer; nil for no limit.
    let silence: TimeAmount?

    /// Why there is no whole answer. Errors of TLS and of the HTTP parser are thrown as they are.
    enum Failure: Error {
        /// There is no connection, so nothing was sent.
        case unreachable(any Error)
        /// The path or a header field has a character that HTTP does not allow there. Nothing was sent.
        case invalidRequest
        /// Nothing arrived for ``HTTPExchange/silence``.
        case silent
        /// The connection ended before the answer did.
        case closed
        /// The body is larger than the caller accepts.
        case tooLarge
    }

    private typealias Connection = NIOAsyncChannel<HTTPClientResponsePart, Never>

    /// Sends a request, and lets `read` take as much of the answer as it wants. Then it closes the connection.
    func run<Result>(
        method: HTTPMethod, path: String, headers: HTTPHeaders = [:], body: ByteBuffer? = nil,
        read: (HTTPResponseHead, inout Body) async throws -> Result
    ) async throws -> Result {
        var head = HTTPRequestHead(version: .http1_1, method: method, uri: path, headers: headers)
        head.headers.replaceOrAdd(name: "Host", value: address.description)
        if body != nil || method != .GET {
            head.headers.replaceOrAdd(name: "Content-Length", value: String(body?.readableBytes ?? 0))
        }
        guard path.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f }),
            head.headers.allSatisfy({ $0.value.utf8.allSatisfy { $0 >= 0x20 && $0 != 0x7f } })
        else { throw Failure.invalidRequest }

        let connection = try await connect()
        return try await connection.executeThenClose { inbound, _ in
            // The writes are not awaited: a node may refuse a request before it has read the body, and a stalled node
            // would hold them for ever.
            let channel = connection.channel
            channel.write(HTTPClientRequestPart.head(head), promise: nil)
            if let body { channel.write(HTTPClientRequestPart.body(.byteBuffer(body)), promise: nil) }
            channel.writeAndFlush(HTTPClientRequestPart.end(nil), promise: nil)

            var answer = Body(parts: inbound.makeAsyncIterator(), channel: channel, silence: silence)
            guard case .head(let head) = try await answer.nextPart() else { throw Failure.closed }
            return try await read(head, &answer)
        }
    }

    private func connect() async throws -> Connection {
        let context = try tls.map { configuration in
            var configuration = configuration
            // A stalled node does not answer the end of the session either.
            configuration.shutdownTimeout = .milliseconds(200)
            return try NIOSSLContext(configuration: configuration)
        }
        // TLS names no server by its IP address. The certificate is then compared with the socket's address.
        let name = (try? SocketAddress(ipAddress: address.host, port: 0)) == nil ? address.host : nil
        let bootstrap = ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton).connectTimeout(connectTimeout)
        do {
            return try await bootstrap.connect(host: address.host, port: address.port) { channel in
                channel.eventLoop.makeCompletedFuture {
                    let pipeline = channel.pipeline.syncOperations
                    if let context {
                        try pipeline.addHandler(NIOSSLClientHandler(context: context, serverHostname: name))
                    }
                    try pipeline.addHTTPClientHandlers()
                    return try Connection(wrappingChannelSynchronously: channel)
                }
            }
        } catch {
            throw Failure.unreachable(error)
        }
    }

    /// The body of an answer, as it arrives.
    struct Body {
        fileprivate var parts: NIOAsyncChannelInboundStream<HTTPClientResponsePart>.AsyncIterator
        fileprivate let channel: any Channel
        fileprivate let silence: TimeAmount?
        fileprivate var hasEnded: Bool = false

        /// The next bytes, or nil at the end.
        mutating func next() async throws -> ByteBuffer? {
            if !hasEnded, case .body(let bytes) = try await nextPart() { return bytes }
            hasEnded = true
            return nil
        }

        /// The rest of the body, if it has at most `maximum` bytes.
        mutating func collect(upTo maximum: Int) async throws -> ByteBuffer {
            var all = ByteBuffer()
            while var bytes = try await next() {
                guard bytes.readableBytes <= maximum - all.readableBytes else { throw Failure.tooLarge }
                all.writeBuffer(&bytes)
            }
            return all
        }

        fileprivate mutating func nextPart() async throws -> HTTPClientResponsePart {
            // Only waiting counts as silence, and not the time that the caller takes between two parts.
            let alarm = silence.map { [channel] in
                channel.eventLoop.scheduleTask(in: $0) { channel.pipeline.fireErrorCaught(Failure.silent) }
            }
            defer { alarm?.cancel() }
            do {
                if let part = try await parts.next(isolation: #isolation) { return part }
            } catch NIOSSLError.uncleanShutdown, HTTPParserError.invalidEOFState {
                throw Failure.closed
            }
            try Task.checkCancellation()
            throw Failure.closed
        }
    }
}
