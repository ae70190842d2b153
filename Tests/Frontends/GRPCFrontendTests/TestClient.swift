import MillraceBasics
import MillraceGRPCMessages
import NIOCore
import NIOHPACK
import NIOHTTP2
import NIOPosix
import SwiftProtobuf

/// A client that speaks HTTP/2 frames, so that tests can also send wrong ones.
final class TestClient: Sendable {
    /// What came back on a stream.
    struct Answer: Sendable {
        var status = ""
        /// gRPC's code; nil if there was none.
        var code: Int?
        var text = ""
        var data = ByteBuffer()
        /// Whether the stream has ended.
        var isEnded = false

        /// The messages without their prefixes.
        var messages: [[UInt8]] {
            var (data, messages) = (data, [[UInt8]]())
            while data.readBytes(length: 1) != nil, let length = data.readInteger(as: UInt32.self),
                let message = data.readBytes(length: Int(length))
            { messages.append(message) }
            return messages
        }
    }

    /// Collects the frames of all streams.
    private final class Collector: ChannelInboundHandler {
        typealias InboundIn = HTTP2Frame

        var answers: [HTTP2StreamID: Answer] = [:]
        var waiting: [(stream: HTTP2StreamID, isEnough: (Answer) -> Bool, promise: EventLoopPromise<Answer>)] = []
        var goAways: [HTTP2ErrorCode] = []

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            let frame = unwrapInboundIn(data)
            var answer = answers[frame.streamID] ?? Answer()
            switch frame.payload {
            case .headers(let headers):
                answer.status = headers.headers.first(name: ":status") ?? answer.status
                answer.code = headers.headers.first(name: "grpc-status").flatMap { Int($0) }
                answer.text = headers.headers.first(name: "grpc-message") ?? ""
                answer.isEnded = headers.endStream
            case .data(let data):
                if case .byteBuffer(let bytes) = data.data { answer.data.writeImmutableBuffer(bytes) }
                answer.isEnded = data.endStream
            case .goAway(_, let code, _): return goAways.append(code)
            case .rstStream: answer.isEnded = true
            default: return
            }
            answers[frame.streamID] = answer
            for waiter in waiting where waiter.stream == frame.streamID && waiter.isEnough(answer) {
                waiter.promise.succeed(answer)
            }
            waiting.removeAll { $0.stream == frame.streamID && $0.isEnough(answer) }
        }

        func channelInactive(context: ChannelHandlerContext) {
            for waiter in waiting { waiter.promise.fail(ChannelError.eof) }
            waiting = []
        }

        func errorCaught(context: ChannelHandlerContext, error: any Error) {
            if !(error is NIOHTTP2Errors.StreamError) { context.close(promise: nil) }
        }
    }

    let channel: any Channel
    private let collector: NIOLoopBound<Collector>

    init(_ address: SocketAddress) async throws {
        (channel, collector) = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .connect(to: address) { channel in
                channel.eventLoop.makeCompletedFuture {
                    let collector = Collector()
                    try channel.pipeline.syncOperations.addHandlers(NIOHTTP2Handler(mode: .client), collector)
                    return (channel, NIOLoopBound(collector, eventLoop: channel.eventLoop))
                }
            }
    }

    static let head: HPACKHeaders = [
        ":method": "POST", ":scheme": "http", ":authority": "test", "content-type": "application/grpc",
        "te": "trailers",
    ]
    static let shouldRateLimit = "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit"

    static func head(_ path: String, _ more: [(String, String)] = []) -> HPACKHeaders {
        var fields = head
        fields.add(name: ":path", value: path)
        // Pseudo-header fields must come first.
        fields = HPACKHeaders(
            fields.filter { $0.name.hasPrefix(":") }.map { ($0.name, $0.value) }
                + fields.filter { !$0.name.hasPrefix(":") }.map { ($0.name, $0.value) } + more)
        return fields
    }

    static func framed(_ message: [UInt8], flag: UInt8 = 0) -> ByteBuffer {
        var data = ByteBuffer(bytes: [flag])
        data.writeInteger(UInt32(message.count))
        data.writeBytes(message)
        return data
    }

    func send(_ stream: Int, _ payload: HTTP2Frame.FramePayload) {
        channel.writeAndFlush(HTTP2Frame(streamID: HTTP2StreamID(stream), payload: payload), promise: nil)
    }

    func send(_ stream: Int, _ data: ByteBuffer, isLast: Bool = true) {
        send(stream, .data(.init(data: .byteBuffer(data), endStream: isLast)))
    }

    /// Waits until the stream has ended, or until the answer is enough.
    func answer(_ stream: Int, until isEnough: @escaping @Sendable (Answer) -> Bool = { $0.isEnded }) async throws
        -> Answer
    {
        let (collector, loop) = (collector, channel.eventLoop)
        return try await loop.flatSubmit { [channel] in
            let promise = loop.makePromise(of: Answer.self)
            let id = HTTP2StreamID(stream)
            if let answer = collector.value.answers[id], isEnough(answer) {
                promise.succeed(answer)
            } else if !channel.isActive {
                promise.fail(ChannelError.eof)
            } else {
                collector.value.waiting.append((id, isEnough, promise))
            }
            return promise.futureResult
        }.get()
    }

    /// The codes of all GOAWAY frames so far.
    var goAways: [HTTP2ErrorCode] {
        get async throws { try await channel.eventLoop.submit { [collector] in collector.value.goAways }.get() }
    }

    /// Makes a whole call.
    func call(
        _ stream: Int, _ message: [UInt8], to path: String = shouldRateLimit, with fields: [(String, String)] = []
    ) async throws -> Answer {
        send(stream, .headers(.init(headers: TestClient.head(path, fields))))
        send(stream, TestClient.framed(message))
        return try await answer(stream)
    }

    func close() async { try? await channel.close().get() }
}
