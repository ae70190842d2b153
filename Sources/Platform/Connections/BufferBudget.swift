import MillraceWire
public import NIOCore
import Synchronization

/// The connections and the memory that all front ends of a node share.
///
/// Requests up to ``freeBytes`` need no allotment. So requests for tokens are always served, whatever other
/// clients send. Safe to use from any thread.
public final class BufferBudget: Sendable {
    /// The maximum number of open connections.
    public let maximumConnections: Int
    /// The maximum number of refused connections whose clients have not closed their side yet.
    public let maximumRefusals: Int
    /// The maximum number of bytes for half-read requests and unread replies, not counting ``freeBytes`` for each.
    public let maximumBytes: Int

    /// The number of bytes that each connection may use without an allotment. A request for tokens needs 5 KB at most.
    public static let freeBytes = 8 << 10
    /// How many connections may lack a token before such connections are evicted first.
    static let sparedStrangers = 16

    private struct Connections {
        var table: ConnectionTable<String>
        var channels: [UInt64: any Channel] = [:]
    }

    private struct State {
        var allotments: Allotments
        /// The functions that tell a connection that it has lost its allotment.
        var evictions: [UInt64: @Sendable () -> Void] = [:]
    }

    private let state: Mutex<State>
    private let connections: Mutex<Connections>
    private let turnsOfLoops = Mutex<[ObjectIdentifier: LoopTurns]>([:])
    private let sockets = Atomic(0)
    private let lastNumber = Atomic<UInt64>(0)

    public init(maximumConnections: Int = 10_000, maximumRefusals: Int = 256, maximumBytes: Int = 64 << 20) {
        self.maximumConnections = maximumConnections
        self.maximumRefusals = maximumRefusals
        self.maximumBytes = maximumBytes
        connections = Mutex(
            Connections(table: ConnectionTable(maximum: maximumConnections, sparedStrangers: Self.sparedStrangers)))
        state = Mutex(State(allotments: Allotments(maximumBytes: maximumBytes)))
    }

    // MARK: Connections

    /// The number of open connections.
    public var connectionCount: Int { connections.withLock { $0.table.count } }

    /// The place of one connection in the budget.
    public struct Place: Sendable {
        fileprivate let budget: BufferBudget
        fileprivate let number: UInt64
        fileprivate let address: String

        /// Records that the client has presented a token, or has sent a request where it needs none.
        public func recognize() { budget.connections.withLock { $0.table.recognize(number, from: address) } }

        /// Records that the connection is closed.
        public func leave() {
            budget.connections.withLock { connections in
                connections.table.leave(number, from: address)
                connections.channels[number] = nil
            }
        }
    }

    /// Adds a connection. If there are too many, ``ConnectionTable`` picks one to close with a ``Dismissal``. Returns
    /// nil if the new connection is the one that loses.
    public func enter(_ channel: any Channel) -> Place? {
        let place = Place(
            budget: self, number: lastNumber.add(1, ordering: .relaxed).newValue,
            address: channel.remoteAddress?.countedAddress ?? "")
        let (isGranted, loser) = connections.withLock { connections -> (Bool, (any Channel)?) in
            let outcome = connections.table.enter(place.number, from: place.address)
            if outcome == .refused { return (false, nil) }
            connections.channels[place.number] = channel
            guard case .grantedInstead(let loser) = outcome else { return (true, nil) }
            return (true, connections.channels.removeValue(forKey: loser))
        }
        if let loser { Dismissal.connections.close(loser) }
        return isGranted ? place : nil
    }

    /// The turns that all connections of an event loop share.
    func turns(on loop: any EventLoop) -> LoopTurns {
        turnsOfLoops.withLock { known in
            let turns: LoopTurns = known[ObjectIdentifier(loop)] ?? LoopTurns(loop: loop)
            known[ObjectIdentifier(loop)] = turns
            return turns
        }
    }

    // MARK: File descriptors

    /// Whether listeners may accept more. If not, connections wait in the kernel.
    public var hasSockets: Bool { sockets.load(ordering: .relaxed) < maximumConnections + maximumRefusals }

    /// How long a refused client may take to read the error and close its side. In a flood it is short, because all
    /// listeners pause while refused connections use up the descriptors.
    var refusalTimeout: TimeAmount {
        sockets.load(ordering: .relaxed) <= maximumConnections + maximumRefusals / 2 ? .seconds(1) : .milliseconds(10)
    }

    /// Counts an accepted connection, whether it will be served or refused. Call ``socketClosed()`` when it is closed.
    public func socketOpened() { sockets.add(1, ordering: .relaxed) }

    public func socketClosed() { sockets.subtract(1, ordering: .relaxed) }

    // MARK: Memory

    /// The sum of all allotments, in bytes.
    public var heldBytes: Int { state.withLock { $0.allotments.total } }

    /// The memory that one connection or request uses. The allotment ends when this value is destroyed.
    public struct Allotment: ~Copyable {
        private let budget: BufferBudget
        /// The number of the current allotment. Each gets a new one.
        private var number: UInt64 = 0
        private var bytes = 0

        public init(of budget: BufferBudget) { self.budget = budget }

        deinit { if bytes > 0 { budget.release(number) } }

        /// Reports how many bytes are used now. False if there is not enough memory and nobody else uses more. Then the
        /// caller must free its memory.
        ///
        /// `evict` returns a function that is called if the caller must free its memory later. It is called at most
        /// once, on any thread.
        @inline(__always)
        public mutating func hold(_ held: Int, evict: () -> @Sendable () -> Void) -> Bool {
            let wanted = max(0, held - BufferBudget.freeBytes)
            return wanted == bytes || change(to: wanted, evict)
        }

        @inline(never)
        private mutating func change(to wanted: Int, _ evict: () -> @Sendable () -> Void) -> Bool {
            let isNew = bytes == 0
            if isNew { number = budget.lastNumber.add(1, ordering: .relaxed).newValue }
            let isGranted = budget.set(number, to: wanted, evict: isNew ? evict() : nil)
            bytes = isGranted ? wanted : 0
            return isGranted
        }
    }

    private func release(_ number: UInt64) { _ = set(number, to: 0, evict: nil) }

    /// Changes an allotment. `evict` is only given for a new one.
    private func set(_ number: UInt64, to bytes: Int, evict: (@Sendable () -> Void)?) -> Bool {
        let (isGranted, eviction) = state.withLock { state -> (Bool, (@Sendable () -> Void)?) in
            if let evict {
                state.evictions[number] = evict
            } else if state.evictions[number] == nil {
                // The connection has lost its allotment, but does not know it yet.
                return (false, nil)
            }
            if bytes == 0 { state.evictions[number] = nil }
            switch state.allotments.set(number, to: bytes) {
            case .granted: return (true, nil)
            case .grantedInstead(let loser): return (true, state.evictions.removeValue(forKey: loser))
            case .refused:
                state.evictions[number] = nil
                return (false, nil)
            }
        }
        // Outside the lock, because it may call this object again.
        eviction?()
        return isGranted
    }
}
