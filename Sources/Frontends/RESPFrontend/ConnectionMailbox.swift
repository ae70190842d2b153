import Connections
import LimiterCore
import NIOCore

/// The connections of one event loop, and the mailbox that they share.
final class ConnectionMailbox: LoopMailbox, @unchecked Sendable {
    private var connections: [UInt32: ConnectionHandler] = [:]
    private var lastNumber: UInt32 = 0
    /// The connections that have held replies back since the timer was set.
    private var holding: Set<UInt32> = []

    /// How long a reply waits at most for the later ones of its pipeline.
    static let maximumHold: TimeAmount = .milliseconds(10)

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

    override func receive(_ decisions: [(number: UInt64, decision: Decision)]) {
        var touched: [ConnectionHandler] = []
        var last: ConnectionHandler?
        for (number, decision) in decisions {
            if last?.number != UInt32(number >> 32) { last = connections[UInt32(number >> 32)] }
            // The client may have disconnected meanwhile.
            guard let connection = last else { continue }
            if connection.take(decision, for: UInt32(truncatingIfNeeded: number)) { touched.append(connection) }
        }
        for connection in touched where !connection.proceedIfComplete() { hold(connection.number) }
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
