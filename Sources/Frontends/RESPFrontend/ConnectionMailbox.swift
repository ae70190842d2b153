import MillraceAccounts
import MillraceBasics
import MillraceConnections
import MillraceLimiterCore
import NIOCore

/// The connections of one event loop, and the mailbox that they share.
final class ConnectionMailbox: LoopMailbox, PlainAnswerSink, @unchecked Sendable {
    private var connections: [UInt32: ConnectionHandler] = [:]
    private var lastNumber: UInt32 = 0
    /// The connections that have held replies back since the timer was set.
    private var holding: Set<UInt32> = []
    private let path: SharedAllowances
    private let plainHandler: any PlainCommandHandler
    /// The lists of plain commands of this turn of the event loop, each with its connection's number.
    private var plainLists: [(number: UInt64, commands: [PlainCommand])] = []
    /// The number of requests that are at the runtime.
    private var undecided: Int = 0

    /// Beyond so many requests at the runtime, each connection may have only a few there. The rest of a flood stays in
    /// its sockets, where it costs nothing, and needs no refusals.
    static let crowd: Int = 2_048
    static let fewRequests: Int = 32
    /// How long a reply waits at most for the later ones of its pipeline.
    static let maximumHold: TimeAmount = .milliseconds(10)

    init(eventLoop: any EventLoop, path: SharedAllowances, runtime: any PendingRequestHandler & PlainCommandHandler) {
        (self.path, plainHandler) = (path, runtime)
        super.init(eventLoop: eventLoop, handler: runtime)
    }

    /// A number for a new connection. It forms the upper half of the connection's request numbers. No open connection
    /// has it, but numbers of closed connections are reused after 2^32 others.
    func newNumber() -> UInt32 {
        eventLoop.preconditionInEventLoop()
        repeat { lastNumber &+= 1 } while connections[lastNumber] != nil
        return lastNumber
    }

    func join(_ connection: ConnectionHandler, number: UInt32) {
        eventLoop.preconditionInEventLoop()
        connections[number] = connection
    }

    func leave(number: UInt32) {
        eventLoop.preconditionInEventLoop()
        connections[number] = nil
    }

    /// The connection with this number, if it is still open.
    func connection(_ number: UInt32) -> ConnectionHandler? {
        eventLoop.preconditionInEventLoop()
        return connections[number]
    }

    /// All open connections of this event loop, ordered by number.
    func all() -> [ConnectionHandler] {
        eventLoop.preconditionInEventLoop()
        return connections.sorted { $0.key < $1.key }.map(\.value)
    }

    /// How many undecided requests a connection may have now.
    var maximumUndecided: Int { undecided < ConnectionMailbox.crowd ? .max : ConnectionMailbox.fewRequests }

    /// Takes a connection's requests for the runtime.
    func ask(_ requests: [PendingRequest]) {
        undecided += requests.count
        submit(requests)
    }

    override func receive(_ decisions: [(number: UInt64, decision: Decision)]) {
        undecided -= decisions.count
        var touched: [ConnectionHandler] = []
        touched.reserveCapacity(min(decisions.count, connections.count))
        var last: ConnectionHandler?
        decisions.span.forEachInPlace { _, answer in
            let (number, place) = (UInt32(answer.number >> 32), UInt32(truncatingIfNeeded: answer.number))
            if last?.number != number { last = connections[number] }
            // The client may have disconnected meanwhile.
            guard let connection = last else { return path.abandon(turn: answer.decision.turnNumber) }
            if connection.take(answer.decision, for: place) { touched.append(connection) }
        }
        for connection in touched where !connection.proceedIfComplete() { hold(connection.number) }
    }

    /// Takes a connection's plain commands. They are submitted with those of others, at the end of this turn.
    func submit(_ commands: [PlainCommand], of connection: UInt32) {
        eventLoop.preconditionInEventLoop()
        if plainLists.isEmpty {
            plainLists.reserveCapacity(min(connections.count, 64))
            eventLoop.execute { [self] in plainHandler.submit(plainLists.takeAll(), to: self) }
        }
        plainLists.append((UInt64(connection), commands))
    }

    func deliver(plain answers: [(number: UInt64, answer: PlainAnswer)]) {
        eventLoop.execute { [self] in for (number, answer) in answers { connections[UInt32(number)]?.take(answer) } }
    }

    /// All connections share one timer, because cancelling a timer scans all timers of the loop.
    private func hold(_ number: UInt32) {
        if holding.isEmpty {
            eventLoop.scheduleTask(in: ConnectionMailbox.maximumHold) { [self] in
                let numbers: Set<UInt32> = holding
                holding = []
                for number in numbers { connections[number]?.proceed() }
            }
        }
        holding.insert(number)
    }
}
