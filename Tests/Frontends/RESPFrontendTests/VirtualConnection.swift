import FrontendTestSupport
import Logging
import MillraceConnections
import MillraceLimiterCore
import NIOCore
import NIOEmbedded

@testable import MillraceRESPFrontend

/// A connection whose loop has a virtual clock. Its requests are decided only when a test says so.
struct VirtualConnection {
    let node: TestNode
    let channel = EmbeddedChannel()

    init(_ options: RESPServer.Options = .init()) throws {
        node = try TestNode()
        node.limiter.isHolding = true
        let handler = ConnectionHandler(
            session: Session(
                number: 7, clientID: 1, peer: "", options: options, path: node.path, totals: SharedCounts(),
                state: ServerState(.alone)),
            mailbox: ConnectionMailbox(eventLoop: channel.eventLoop, path: node.path, runtime: node.slots),
            slots: node.slots, totals: SharedCounts(), options: options, logger: Logger(label: "test"))
        try channel.pipeline.syncOperations.addHandler(handler)
    }

    /// Sends requests in one piece. Each function that it returns decides one of them.
    func send(_ keys: String...) throws -> [() -> Void] {
        try channel.writeInbound(ByteBuffer(string: keys.map { "CL.THROTTLE \($0) 4 1 1\r\n" }.joined()))
        channel.embeddedEventLoop.run()
        return node.limiter.takeHeld().map { request, sink in
            {
                sink.deliver([(request.number, node.limiter.decide(request))])
                channel.embeddedEventLoop.run()
            }
        }
    }

    /// The number of replies in each write since the last call.
    func writes() throws -> [Int] {
        var counts: [Int] = []
        while let bytes = try channel.readOutbound(as: ByteBuffer.self) {
            counts.append(String(buffer: bytes).count { $0 == "*" })
        }
        return counts
    }
}
