import FrontendTestSupport
import MillraceLimiterCore
import MillraceRESPFrontend

/// A session without a socket: text in, text out.
struct Conversation: ~Copyable {
    var session: Session
    let node: TestNode
    let totals = SharedCounts()
    private var unread: [UInt8] = []

    init(_ node: TestNode, _ options: RESPServer.Options = .init(), state: ServerState = ServerState(.alone)) {
        self.node = node
        session = Session(
            number: 7, clientID: 1, peer: "127.0.0.1:1", options: options, path: node.path, totals: totals, state: state
        )
    }

    /// Sends commands, separated by line breaks, and returns their replies. The limiter decides all requests at once.
    mutating func send(_ text: String) -> String {
        let isHolding = node.limiter.isHolding
        feed(Array(text.split(separator: "\n").joined(separator: "\r\n").utf8) + [0x0d, 0x0a])
        while !isHolding, executePlainCommands() || !session.requests.isEmpty {
            for request in takeRequests() { _ = session.decided(place(request), node.limiter.decide(request)) }
            session.writeReplies()
            feed([])
        }
        return take()
    }

    /// Has the log execute the plain commands that are due. Returns whether there were any.
    mutating func executePlainCommands() -> Bool {
        guard let commands = session.takePlainCommands() else { return false }
        session.answered(node.limiter.execute(commands))
        return true
    }

    /// Sends one command as clients do, so that its arguments may contain anything.
    mutating func send(words: [String]) -> String {
        feed(Array(("*\(words.count)\r\n" + words.map { "$\($0.utf8.count)\r\n\($0)\r\n" }.joined()).utf8))
        return send("")
    }

    /// Adds input to what was not consumed.
    mutating func feed(_ bytes: [UInt8]) {
        unread += bytes
        let offered = unread
        let taken = offered.withUnsafeBytes { session.consume($0) }
        unread.removeFirst(taken)
    }

    /// Removes the requests for the runtime from the session. Their decisions may add further ones.
    mutating func takeRequests() -> [PendingRequest] {
        defer { session.requests = [] }
        return session.requests
    }

    var unreadCount: Int { unread.count }

    /// The replies since the last call, with `|` for line breaks.
    mutating func take() -> String {
        session.writeReplies()
        let text = session.output.withBytes { String(decoding: $0, as: UTF8.self) }
        session.output.removeAll()
        return text.split(separator: "\r\n", omittingEmptySubsequences: false).dropLast().joined(separator: "|")
    }

    func place(_ request: PendingRequest) -> UInt32 {
        precondition(request.number >> 32 == 7)
        return UInt32(truncatingIfNeeded: request.number)
    }
}
