import Foundation
import MillraceServer
import NIOCore
import NIOPosix
import NIOSSL

/// A closed-loop load: a fixed number of connections, each with a fixed number of requests in progress.
///
/// The same generator drives the measured server and the reference, so both results include its own cost.
struct LoadGenerator {
    /// The way to find the end of an answer.
    enum Framing: Sendable {
        /// The answer has this many lines, like RESP replies of a fixed form.
        case lines(Int)
        /// The answer has a header with `Content-Length`, and then the body.
        case http
        /// The answer has a message, and then the fields of gRPC that end the call.
        case grpc
    }

    var host = "127.0.0.1"
    var port: Int
    var connections: Int
    var pipeline: Int
    var framing: Framing
    /// The TLS settings; nil for plain text.
    var tls: NIOSSLContext?
    /// The bytes of the n-th request.
    var request: @Sendable (Int) -> [UInt8]

    struct Result {
        var perSecond: Double
        /// The number of errors among the answers.
        var errors: Int
    }

    /// The maximum duration of a measurement, in seconds.
    static let maximumSeconds: Double = 60

    /// Runs for `seconds` and counts the answers.
    func run(seconds: Double, group: any EventLoopGroup) async throws -> Result {
        precondition(
            seconds <= LoadGenerator.maximumSeconds, "a measurement takes at most \(LoadGenerator.maximumSeconds) s")
        let end = DispatchTime.now().uptimeNanoseconds + UInt64(seconds * 1e9)
        let start = DispatchTime.now().uptimeNanoseconds
        var channels: [(any Channel, EventLoopFuture<(Int, Int)>)] = []
        for i in 0..<connections {
            let loop = group.next()
            let promise = loop.makePromise(of: (Int, Int).self)
            let channel = try await ClientBootstrap(group: loop)
                .channelOption(.tcpOption(.tcp_nodelay), value: 1)
                .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: 64 << 10))
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        if let tls {
                            try channel.pipeline.syncOperations.addHandler(
                                NIOSSLClientHandler(context: tls, serverHostname: nil))
                        }
                        try channel.pipeline.syncOperations.addHandler(
                            Connection(number: i, of: self, end: end, done: promise))
                    }
                }
                .connect(host: host, port: port).get()
            channels.append((channel, promise.futureResult))
        }
        var (answers, errors) = (0, 0)
        for (channel, done) in channels {
            let (count, wrong) = try await done.get()
            answers += count
            errors += wrong
            try? await channel.close()
        }
        let elapsed = Double(DispatchTime.now().uptimeNanoseconds - start) / 1e9
        return Result(perSecond: Double(answers) / elapsed, errors: errors)
    }
}

/// One connection of a ``LoadGenerator``.
private final class Connection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private var next: Int
    private let step: Int
    private let pipeline: Int
    private let framing: LoadGenerator.Framing
    private let request: @Sendable (Int) -> [UInt8]
    private let end: UInt64
    private let done: EventLoopPromise<(Int, Int)>
    private var counter: AnswerCounter
    private var answers = 0
    private var isDone = false

    init(number: Int, of load: LoadGenerator, end: UInt64, done: EventLoopPromise<(Int, Int)>) {
        next = number
        step = load.connections
        pipeline = load.pipeline
        framing = load.framing
        request = load.request
        self.end = end
        self.done = done
        counter = AnswerCounter(framing)
    }

    func channelActive(context: ChannelHandlerContext) { send(pipeline, context) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let buffer = unwrapInboundIn(data)
        let count = buffer.readableBytesView.withUnsafeBytes { counter.count($0) }
        answers += count
        guard count > 0 else { return }
        if DispatchTime.now().uptimeNanoseconds >= end {
            finish()
        } else {
            send(count, context)
        }
    }

    func channelInactive(context: ChannelHandlerContext) { finish() }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        finish()
        context.close(promise: nil)
    }

    private func send(_ count: Int, _ context: ChannelHandlerContext) {
        var buffer = context.channel.allocator.buffer(capacity: count * 128)
        for _ in 0..<count {
            buffer.writeBytes(request(next))
            next += step
        }
        context.writeAndFlush(wrapOutboundOut(buffer), promise: nil)
    }

    private func finish() {
        guard !isDone else { return }
        isDone = true
        done.succeed((answers, counter.errors))
    }
}

/// Counts complete answers in a stream.
struct AnswerCounter {
    private let framing: LoadGenerator.Framing
    private var lines = 0
    private var header: [UInt8] = []
    private var bodyLeft = 0
    private var isInBody = false
    private var isLineStart = true
    private(set) var errors = 0
    private(set) var frames = FrameCounter()

    init(_ framing: LoadGenerator.Framing) { self.framing = framing }

    mutating func count(_ bytes: UnsafeRawBufferPointer) -> Int {
        switch framing {
        case .lines(let perAnswer):
            var answers = 0
            for byte in bytes {
                if isLineStart, byte == UInt8(ascii: "-") {
                    // An error always has one line.
                    errors += 1
                    lines += perAnswer - 1
                }
                isLineStart = byte == UInt8(ascii: "\n")
                if isLineStart {
                    lines += 1
                    if lines == perAnswer {
                        lines = 0
                        answers += 1
                    }
                }
            }
            return answers
        case .http:
            return countHTTP(bytes)
        case .grpc:
            let answers = frames.count(bytes)
            errors = frames.callsWithoutMessage
            return answers
        }
    }

    private mutating func countHTTP(_ bytes: UnsafeRawBufferPointer) -> Int {
        var answers = 0
        var i = 0
        while i < bytes.count {
            if isInBody {
                let taken = min(bodyLeft, bytes.count - i)
                bodyLeft -= taken
                i += taken
            } else {
                header.append(bytes[i])
                i += 1
                guard header.last == UInt8(ascii: "\n"), header.suffix(4).elementsEqual("\r\n\r\n".utf8) else {
                    continue
                }
                bodyLeft = contentLength
                if !header.starts(with: "HTTP/1.1 200".utf8), !header.starts(with: "HTTP/1.1 429".utf8) { errors += 1 }
                header.removeAll(keepingCapacity: true)
                isInBody = true
            }
            if isInBody, bodyLeft == 0 {
                isInBody = false
                answers += 1
            }
        }
        return answers
    }

    /// The length that the header gives, or 0. It compares bytes, since the load shares its cores with the servers.
    private var contentLength: Int {
        let name: String.UTF8View = "content-length:".utf8
        // The bit makes letters lower case, and the hyphen and the colon have it already.
        let line: ArraySlice<UInt8>? = header.split(separator: UInt8(ascii: "\n")).first {
            $0.starts(with: name) { $0 | 0x20 == $1 }
        }
        let digits: [UInt8] = line?.dropFirst(name.count).filter { $0 > UInt8(ascii: " ") } ?? []
        return max(0, Int(String(decoding: digits, as: UTF8.self)) ?? 0)
    }
}

extension LoadGenerator {
    /// Runs the load and returns the number of answers per second. Throws if any of them is an error.
    func rate(seconds: Double, group: any EventLoopGroup) async throws -> Double {
        let result = try await run(seconds: seconds, group: group)
        if result.errors > 0 { throw StartFailure(.failed, "\(result.errors) answers were errors") }
        return result.perSecond
    }
}
