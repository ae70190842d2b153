import Logging
import MillraceConnections
import MillraceLimiterCore
import MillraceSlots
import NIOCore
import Synchronization

/// Sets up new connections, or refuses them if there are too many.
final class Gate: Sendable {
    private let options: RESPServer.Options
    private let path: SharedAllowances
    private let totals: SharedCounts
    private let state: ServerState
    private let mailboxes: [ObjectIdentifier: ConnectionMailbox]
    private let slots: any SlotHandler
    private let logger: Logger
    private let isClosed = Atomic(false)
    private let lastClient = Atomic(0)
    /// The port on which the server listens. It may have been chosen by the system.
    private let port: Atomic<Int>

    static let refusal = "-ERR max number of clients reached\r\n"

    init(
        options: RESPServer.Options, path: SharedAllowances, totals: SharedCounts, state: ServerState,
        mailboxes: [ConnectionMailbox],
        slots: any SlotHandler, logger: Logger
    ) {
        self.options = options
        self.path = path
        self.totals = totals
        self.state = state
        self.mailboxes = Dictionary(uniqueKeysWithValues: mailboxes.map { (ObjectIdentifier($0.eventLoop), $0) })
        self.slots = slots
        self.logger = logger
        port = Atomic(options.port)
    }

    func setPort(_ port: Int) { self.port.store(port, ordering: .relaxed) }

    var isOpen: Bool { !isClosed.load(ordering: .sequentiallyConsistent) }

    /// Refuses all further connections.
    func close() { isClosed.store(true, ordering: .sequentiallyConsistent) }

    /// Sets up a new connection. Called on its event loop.
    func admit(_ channel: any Channel) throws {
        guard isOpen else { throw ChannelError.ioOnClosedChannel }
        let (totals, budget) = (totals, options.budget)
        try options.prepareConnection?(channel)
        try ReadBuffers.use(for: channel, keptBytes: 2 << 10)
        guard let place = budget.enter(channel) else {
            totals.add(.refusedConnections)
            return try channel.pipeline.syncOperations.addHandler(
                RefusingHandler(answer: Gate.refusal, budget: budget))
        }
        totals.add(.acceptedConnections)
        totals.add(.openConnections)
        channel.closeFuture.whenComplete { _ in
            totals.add(.openConnections, -1)
            place.leave()
        }
        guard let mailbox = mailboxes[ObjectIdentifier(channel.eventLoop)] else {
            preconditionFailure("the connection's event loop does not belong to the server's group")
        }
        var options = options
        options.port = port.load(ordering: .relaxed)
        // The server may listen on all addresses, and a Sentinel must name one that the client can reach.
        options.host = channel.localAddress?.ipAddress ?? options.host
        let peer = channel.remoteAddress.map { "\($0.ipAddress ?? ""):\($0.port ?? 0)" } ?? ""
        let session = Session(
            number: mailbox.newNumber(), clientID: lastClient.add(1, ordering: .relaxed).newValue, peer: peer,
            options: options, path: path, totals: totals, state: state)
        let handler = ConnectionHandler(
            session: session, mailbox: mailbox, slots: slots, totals: totals, options: options, logger: logger)
        handler.strangerPlace = place
        try channel.pipeline.syncOperations.addHandler(handler)
    }
}
