import MillraceBasics
import MillracePeerTransport
import MillraceWire
import NIOCore
import Testing

/// Each story is told at node 1 of a cluster; times are in milliseconds.
@Suite("Which way messages take")
struct RouteTableTests {
    private var routes = RouteTable(silenceLimit: .milliseconds(300), checkInterval: .milliseconds(50))
    private let two = NodeID(2)
    private let three = NodeID(3)

    private func at(_ milliseconds: UInt64) -> NIODeadline { .uptimeNanoseconds(milliseconds * 1_000_000) }

    /// Lets time pass in steps of 50 ms, in which the named peers are heard; returns the changes with their times.
    private mutating func pass(
        from start: UInt64, to end: UInt64, hearing peers: [NodeID]
    ) -> [String] {
        var changes: [String] = []
        for time in stride(from: start, through: end, by: 50) {
            for peer in peers { routes.heard(peer, at: at(time)) }
            for change in routes.check(at: at(time)) {
                changes.append("\(time): \(change.peer) \(change.isReachable ? "back" : "gone")")
            }
        }
        return changes
    }

    @Test("a peer that falls silent is reached through another one, and directly again when it is heard")
    mutating func silence() {
        routes.connected(two, at: at(0))
        routes.connected(three, at: at(0))
        #expect(pass(from: 50, to: 500, hearing: [two, three]).isEmpty)
        #expect(routes.route(to: three) == .direct)
        #expect(pass(from: 550, to: 800, hearing: [two]) == ["800: 3 gone"])
        #expect(routes.route(to: three) == .relayed(by: two))
        #expect(!routes.isReachable(three))
        #expect(routes.pulse(for: three, at: at(800)) == Pulse(hearsReceiver: false, reaches: [two]))
        #expect(routes.pulse(for: two, at: at(800)) == Pulse(hearsReceiver: true, reaches: []))
        #expect(pass(from: 850, to: 900, hearing: [two, three]) == ["850: 3 back"])
        #expect(routes.route(to: three) == .direct)
    }

    @Test("a peer that says it does not hear us is gone at once, though we hear it")
    mutating func oneWay() {
        routes.connected(three, at: at(0))
        routes.received(Pulse(hearsReceiver: false, reaches: []), from: three)
        #expect(routes.check(at: at(10)) == [.init(peer: three, isReachable: false)])
        #expect(routes.route(to: three) == .none)
        // It is heard, and told so: otherwise neither side could ever begin to trust the connection again.
        #expect(routes.pulse(for: three, at: at(10)).hearsReceiver)
        routes.received(Pulse(hearsReceiver: true, reaches: []), from: three)
        #expect(routes.check(at: at(20)) == [.init(peer: three, isReachable: true)])
    }

    @Test("if this process stood still itself, that is nobody's silence")
    mutating func ownPause() {
        routes.connected(three, at: at(0))
        #expect(pass(from: 50, to: 100, hearing: [three]).isEmpty)
        #expect(routes.check(at: at(5_000)).isEmpty)
        // From here on, silence counts: 250 ms were left.
        #expect(pass(from: 5_050, to: 5_200, hearing: []).isEmpty)
        #expect(pass(from: 5_250, to: 5_300, hearing: []) == ["5250: 3 gone"])
    }

    @Test("a new connection starts afresh")
    mutating func replacement() {
        routes.connected(three, at: at(0))
        #expect(pass(from: 50, to: 300, hearing: []) == ["300: 3 gone"])
        routes.connected(three, at: at(310))
        #expect(routes.isReachable(three))
        #expect(pass(from: 350, to: 600, hearing: []).isEmpty)
        routes.disconnected(three)
        #expect(!routes.isReachable(three))
        #expect(routes.route(to: three) == .none)
        #expect(routes.check(at: at(5_000)).isEmpty)
    }

    @Test("of several peers, the relay is one that reaches the destination")
    mutating func choice() {
        let (four, five) = (NodeID(4), NodeID(5))
        for peer in [two, three, four] { routes.connected(peer, at: at(0)) }
        routes.received(Pulse(hearsReceiver: true, reaches: []), from: two)
        #expect(routes.route(to: five) == .relayed(by: three), "3 has not said yet whom it reaches")
        routes.received(Pulse(hearsReceiver: true, reaches: [five]), from: four)
        #expect(routes.route(to: five) == .relayed(by: four))
        routes.received(Pulse(hearsReceiver: true, reaches: [two]), from: three)
        routes.received(Pulse(hearsReceiver: true, reaches: [two]), from: four)
        #expect(routes.route(to: five) == .none)
    }

    @Test("whoever has not said whom it reaches may reach anybody")
    mutating func others() {
        #expect(!routes.othersReach(three))
        routes.connected(two, at: at(0))
        #expect(routes.othersReach(three))
        routes.received(Pulse(hearsReceiver: true, reaches: [three]), from: two)
        #expect(routes.othersReach(three))
        routes.received(Pulse(hearsReceiver: true, reaches: []), from: two)
        #expect(!routes.othersReach(three))
        routes.connected(three, at: at(0))
        #expect(!routes.othersReach(three), "this node's own connection does not count")
    }

    @Test("nobody may speak for a node that we hear ourselves")
    mutating func forgery() {
        routes.connected(three, at: at(0))
        #expect(!routes.mayUseRelay(three, at: at(50)))
        #expect(routes.mayUseRelay(two, at: at(50)), "there is no connection to node 2")
        // Node 3 may notice earlier than we do that the way is broken.
        #expect(routes.mayUseRelay(three, at: at(100)))
        routes.heard(three, at: at(100))
        #expect(!routes.mayUseRelay(three, at: at(110)))
        routes.received(Pulse(hearsReceiver: false, reaches: []), from: three)
        #expect(routes.mayUseRelay(three, at: at(110)))
    }

    @Test("a pulse survives the trip; damaged or too long ones are violations")
    func coding() throws {
        let most = Pulse(hearsReceiver: true, reaches: (1...UInt32(Pulse.maximumNodes)).map { NodeID($0) })
        for pulse in [Pulse(hearsReceiver: false, reaches: []), most] {
            let bytes = pulse.encoded()
            #expect(try Pulse.read(bytes[...]) == pulse)
            for length in 0..<bytes.count {
                #expect(throws: ProtocolViolation.self) { try Pulse.read(bytes.prefix(length)) }
            }
        }
        var tooLong = most.encoded() + [9, 0, 0, 0]
        tooLong[9] += 1
        #expect(throws: ProtocolViolation.self) { try Pulse.read(tooLong[...]) }
    }
}
