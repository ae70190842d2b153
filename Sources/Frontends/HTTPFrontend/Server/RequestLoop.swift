import HTTPTypes
import HummingbirdCore
import MillraceLimiterCore
import NIOCore
import NIOHTTP1
import NIOHTTPTypes

/// The requests of one connection that ``AcquireHandler`` passes on, and their answers.
///
/// Hummingbird has such a loop too. But on an idle connection, it keeps the last request and a deep stack.
///
/// `@unchecked Sendable`: the task of the connection waits while the task of a request uses ``parts``.
final class RequestLoop: @unchecked Sendable {
    /// Answers a request, and returns whether the connection stays open.
    typealias Responder = @Sendable (HTTPRequest, RequestLoop) async throws -> Bool

    /// That of the connection whose request the current task answers.
    @TaskLocal static var hangUp: HangUp?

    let channel: any Channel
    private let loop: LoopExecutor
    private var parts: NIOAsyncChannelInboundStream<HTTPRequestPart>.AsyncIterator
    private let outbound: NIOAsyncChannelOutboundWriter<HTTPResponsePart>

    /// The maximum length of an answer that is written without waiting for the event loop, in bytes.
    private static let shortAnswerBytes = 1 << 10

    private init(
        _ channel: any Channel, _ inbound: NIOAsyncChannelInboundStream<HTTPRequestPart>,
        _ outbound: NIOAsyncChannelOutboundWriter<HTTPResponsePart>
    ) {
        self.channel = channel
        loop = LoopExecutor(channel.eventLoop)
        self.outbound = outbound
        parts = inbound.makeAsyncIterator()
    }

    /// Answers requests until the connection is closed.
    static func run(on connection: HTTP1Channel.Value, _ respond: @escaping Responder) async throws {
        try await connection.executeThenClose { inbound, outbound in
            let requests = RequestLoop(connection.channel, inbound, outbound)
            do {
                try await withTaskExecutorPreference(requests.loop) { try await requests.answerAll(respond) }
            } catch is HTTPParserError {
                let head = HTTPResponse(status: .badRequest, headerFields: [.connection: "close", .contentLength: "0"])
                try await outbound.write(contentsOf: [.head(head), .end(nil)])
            }
            outbound.finish()
            try await requests.channel.closeFuture.get()
        }
    }

    private func answerAll(_ respond: @escaping Responder) async throws {
        let hangUp: HangUp? = try? await channel.eventLoop.submit { [channel] in
            try channel.pipeline.syncOperations.handler(type: AcquireHandler.self).hangUp
        }.get()
        try await RequestLoop.$hangUp.withValue(hangUp) { while try await answerNext(respond) {} }
    }

    /// Answers a request, or skips an unread part of the previous one. Returns whether more may follow.
    private func answerNext(_ respond: @escaping Responder) async throws -> Bool {
        guard let part = try await parts.next() else { return false }
        guard case .head(let head) = part else { return true }
        let isCall: Bool = head.isCall
        // Other requests, such as for an export, may compute for long, and would hold up all calls of the loop.
        let executor: any TaskExecutor = isCall ? loop : globalConcurrentExecutor
        // A task never shrinks its stack, and this one lives as long as the connection. So a child does the work.
        let staysOpen: Bool = try await withThrowingTaskGroup(of: Bool.self) { group in
            group.addTask(executorPreference: executor) { try await respond(head, self) }
            return try await group.next() ?? false
        }
        // What another thread has written may still wait in the loop's queue. The next answer must not overtake it.
        if !isCall { try await channel.eventLoop.submit {}.get() }
        return staysOpen
    }

    /// The next part of the current request's body; nil at its end, after which it must not be called again.
    func nextOfBody() async throws -> ByteBuffer? {
        // Half of a rules file may be valid, too.
        guard let part = try await parts.next() else { throw ChannelError.inputClosed }
        return if case .body(let bytes) = part { bytes } else { nil }
    }

    /// Sends `100 Continue`, so that the client sends its body.
    func askForBody() async throws { try await outbound.write(.head(HTTPResponse(status: .continue))) }

    /// Sends an answer. Waits while the client has not read earlier ones.
    func write(_ response: Response) async throws {
        try await ResponseWriter(outbound: outbound).write(response: response.head, body: response.body)
        guard response.body.contentLength ?? 0 > Self.shortAnswerBytes else { return }
        // Only the event loop finds out that the client does not read. While it is busy, answers would pile up.
        try await channel.eventLoop.submit {}.get()
    }
}
