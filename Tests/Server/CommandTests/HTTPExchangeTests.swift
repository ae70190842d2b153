import MillraceBasics
import MillracePeerSecurity
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL
import TestSupport
import Testing

@testable import millrace

@Suite(.inRealTime, .timeLimit(.minutes(1)))
struct HTTPExchangeTests {
    /// Answers the first bytes that it gets with a fixed text.
    private final class Answering: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer

        private var text: String?
        private let closes: Bool

        init(_ text: String, closes: Bool) { (self.text, self.closes) = (text, closes) }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            guard let text = text.take() else { return }
            context.writeAndFlush(NIOAny(ByteBuffer(string: text)), promise: nil)
            if closes { context.close(mode: .output, promise: nil) }
        }
    }

    /// The status and the body that a server's `answer` gives, or the error.
    private func outcome(
        _ answer: String, closes: Bool = false, path: String = "/", token: String = "x", silence: TimeAmount? = nil,
        server: TLSConfiguration? = nil, client: TLSConfiguration? = nil
    ) async throws -> String {
        let context = try server.map { try NIOSSLContext(configuration: $0) }
        let listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    let pipeline = channel.pipeline.syncOperations
                    if let context { try pipeline.addHandler(NIOSSLServerHandler(context: context)) }
                    try pipeline.addHandler(Answering(answer, closes: closes))
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        defer { listener.close(promise: nil) }
        let exchange = HTTPExchange(
            address: Address(host: "127.0.0.1", port: try #require(listener.localAddress?.port)), tls: client,
            connectTimeout: .seconds(30), silence: silence)
        do {
            return try await exchange.run(method: .GET, path: path, headers: ["Authorization": token]) { head, body in
                "\(head.status.code) \(String(buffer: try await body.collect(upTo: 5)))"
            }
        } catch {
            return "\(error)"
        }
    }

    private static let hello: String = "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello"
    private static let chunked: String = "HTTP/1.1 429 No\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n"

    @Test("An answer counts only if it is whole, and within the limit")
    func answers() async throws {
        #expect(try await outcome(Self.hello) == "200 hello")
        #expect(try await outcome(Self.chunked + "1\r\nc\r\n0\r\n\r\n") == "429 abc")
        #expect(try await outcome(Self.chunked + "4\r\ncdef\r\n0\r\n\r\n") == "tooLarge")
        for cut in ["", Self.chunked, String(Self.hello.dropLast())] {
            #expect(try await outcome(cut, closes: true) == "closed")
            #expect(try await outcome(cut, silence: .milliseconds(100)) == "silent")
        }
    }

    @Test("A path or a token cannot add lines to the request")
    func invalidRequests() async throws {
        #expect(try await outcome(Self.hello, path: "/a b") == "invalidRequest")
        #expect(try await outcome(Self.hello, token: "x\r\nHost: y") == "invalidRequest")
    }

    @Test("A certificate must come from the authority, and name the address")
    func certificates() async throws {
        let authority = try ThrowawayAuthority()
        func server(_ made: ThrowawayAuthority.Made) throws -> TLSConfiguration {
            .makeServerConfiguration(
                certificateChain: try NIOSSLCertificate.fromPEMBytes(Array(made.certificate.utf8)).map {
                    .certificate($0)
                }, privateKey: .privateKey(try NIOSSLPrivateKey(bytes: Array(made.key.utf8), format: .pem)))
        }
        var client = TLSConfiguration.makeClientConfiguration()
        client.trustRoots = .certificates(try NIOSSLCertificate.fromPEMBytes(Array(authority.pem.utf8)))
        #expect(try await outcome(Self.hello, server: server(authority.make()), client: client) == "200 hello")
        let stranger = try await outcome(Self.hello, server: server(ThrowawayAuthority().make()), client: client)
        #expect(stranger.contains("CERTIFICATE_VERIFY_FAILED"), "\(stranger)")
        let elsewhere = try await outcome(
            Self.hello, server: server(authority.make(addresses: [[10, 0, 0, 1]])), client: client)
        #expect(elsewhere.contains("failedToValidateHostname"), "\(elsewhere)")
    }
}
