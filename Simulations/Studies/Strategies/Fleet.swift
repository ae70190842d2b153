package import MillraceLimiterCore
import MillraceSimulator

/// The transport of messages.
package enum LinkKind: String, CaseIterable, Sendable {
    /// All messages arrive in order. Lost packets are sent again and arrive late.
    case tcp = "TCP"
    /// Lost messages do not arrive, and some messages overtake others.
    case udp = "UDP"

    /// The size of the headers of each message: Ethernet 14 bytes, IPv4 20, and TCP with timestamps 32 or UDP 8. Every
    /// message counts as one packet. Acknowledgements do not count.
    var headerBytes: Int { self == .tcp ? 66 : 42 }
}

/// Something that goes wrong in a fleet.
package enum FleetFault: Sendable {
    /// The machine whose loss hurts most dies and does not come back.
    case lossOfEssential
    /// The first half of the machines that take requests, and the server that they need, are cut off from the others.
    case partition
    case heal
    /// The clock of the machine whose loss hurts most runs faster by this many parts in 10^9.
    case clockRate(Int64)
}

/// A fleet's traffic, network and faults, the same for every strategy.
package struct FleetConditions: Sendable {
    /// The rate of requests at each machine, at random intervals from ``loadStart`` on.
    package var perSecond: [Double]
    /// Explicit requests, used instead of a generated load: the time after ``loadStart``, and the machine.
    package var arrivals: [(at: Int64, machine: Int)] = []
    package var limit: Limit
    package var links = LinkKind.tcp
    package var lossPermille = 0
    /// How long a message takes, one way.
    package var delay: ClosedRange<Int64> = 100_000...400_000
    package var syncTime: ClosedRange<Int64> = 200_000...1_000_000
    /// The maximum drift of each clock, in parts in 10^9.
    package var maximumDrift: Int64 = 250_000
    package var faults: [(at: Int64, FleetFault)] = []
    /// The time of the first request. Clusters form before it.
    package var loadStart: Int64 = 3_000_000_000
    package var loadTime: Int64 = 5_000_000_000
    /// How long after ``loadStart`` the comparison with one ideal bucket begins.
    package var settlingTime: Int64 = 1_000_000_000

    package init(perSecond: [Double], limit: Limit) {
        self.perSecond = perSecond
        self.limit = limit
    }

    /// The time after which TCP sends a lost packet again: Linux's minimum, doubled each time (RFC 6298). If a later
    /// packet arrives, TCP needs only a round trip (RFC 8985).
    static let retransmission: Int64 = 200_000_000
    /// How many in a thousand UDP packets take up to ten times as long, and are overtaken.
    static let latePermille = 20
}

/// The result of one run of a fleet.
package struct FleetOutcome: Sendable {
    /// The number of messages between all machines during the load.
    package var messages = 0
    package var bytes = 0
    package var offered = 0
    /// The tokens granted after the settling time.
    package var granted: Int64 = 0
    /// The tokens that one ideal bucket would have granted for the same requests.
    package var ideal: Int64 = 0
    package var unavailable = 0
    /// The tokens admitted beyond burst + rate * time in the worst window; below 0 if no window was full.
    package var excess = 0.0
    /// From request to answer, in nanoseconds.
    package var latencies: [Int64] = []

    package var utilisation: Double { ideal == 0 ? 1 : Double(granted) / Double(ideal) }
}

/// Machines with one strategy and one bucket, in virtual time. The same seed always gives the same run.
package struct Fleet<C: Coordinator> {
    private enum Event {
        case tick(Int)
        case arrival(Int, isChain: Bool)
        case message(C.Message, from: Int, to: Int)
        /// The first message on a TCP link may have arrived.
        case delivery(link: Int)
        case written(UInt64, Int)
        case fault(FleetFault)
    }

    private let conditions: FleetConditions
    private var machines: [C]
    private var clocks: [SimulatedClock]
    private var isAlive: [Bool]
    private var side: [Int]
    private var heap = EventHeap<Event>()
    private var draws: Draws
    private var time: Int64 = 0
    private var ledger: Ledger
    private var outcome = FleetOutcome()
    /// When each request was made.
    private var requests: [Int64] = []
    private var isAnswered: [Bool] = []
    private var lastWrite: [Int64]
    /// The last arrival on each TCP link.
    private var lastDelivery: [Int64]
    /// Messages that wait behind a lost packet, in order, for each link.
    private var delayed: [[(message: C.Message, readyAt: Int64)]]
    /// Messages that wait for a cut TCP link.
    private var held: [(message: C.Message, from: Int, to: Int)] = []
    private static var tick: Int64 { 10_000_000 }

    /// `make` gets each machine's place and its clock's first reading; those beyond `conditions.perSecond` are servers.
    package init(
        machines count: Int, conditions: FleetConditions, seed: UInt64, make: (Int, ClockTime) throws -> C
    ) rethrows {
        self.conditions = conditions
        draws = Draws(seed: seed)
        ledger = Ledger(terms: BucketTerms(conditions.limit))
        clocks = []
        machines = []
        for i in 0..<count {
            let clock = SimulatedClock(
                start: draws.within(0...1_000_000_000_000_000, .clock, i),
                drift: draws.within(-conditions.maximumDrift...conditions.maximumDrift, .clock, i))
            clocks.append(clock)
            machines.append(try make(i, clock.reading(at: 0)))
        }
        isAlive = Array(repeating: true, count: count)
        side = Array(repeating: 0, count: count)
        lastWrite = Array(repeating: 0, count: count)
        lastDelivery = Array(repeating: 0, count: count * count)
        delayed = Array(repeating: [], count: count * count)
    }

    private var end: Int64 { conditions.loadStart + conditions.loadTime }

    package mutating func run() -> FleetOutcome {
        for i in machines.indices { heap.push(.tick(i), at: draws.within(0...Fleet.tick, .tick, i)) }
        for (i, rate) in conditions.perSecond.enumerated() where rate > 0 {
            heap.push(.arrival(i, isChain: true), at: conditions.loadStart + interval(i, rate))
        }
        for (at, machine) in conditions.arrivals {
            heap.push(.arrival(machine, isChain: false), at: conditions.loadStart + at)
        }
        for (at, fault) in conditions.faults { heap.push(.fault(fault), at: conditions.loadStart + at) }
        // Run two seconds longer than the load, so that waiting requests are answered.
        while let next = heap.firstTime, next <= end + 2_000_000_000 {
            time = next
            handle(heap.pop())
        }
        (outcome.granted, outcome.ideal) = ledger.comparison(
            from: conditions.loadStart + conditions.settlingTime, to: end)
        outcome.unavailable = ledger.unavailable
        // The promise allows for the drift of clocks. Do the same for all strategies.
        var bucket = IdealBucket(ledger.terms, rho: 500_000)
        for admission in ledger.admitted {
            bucket.admit(.span(admission.span), from: admission.time, to: admission.time)
        }
        outcome.excess = bucket.worstLevel()?.excess ?? -Double(conditions.limit.burst)
        return outcome
    }

    private mutating func interval(_ i: Int, _ rate: Double) -> Int64 {
        draws.within(0...Int64(2e9 / rate), .load, i)
    }

    private mutating func handle(_ event: Event) {
        switch event {
        case .tick(let i):
            guard isAlive[i] else { return }
            heap.push(.tick(i), at: time + Fleet.tick)
            act(i) { machine, now, orders in machine.tick(now: now, &orders) }
        case .arrival(let i, let isChain):
            // The load balancer sends no requests to a dead machine.
            guard time < end, isAlive[i] else { return }
            if isChain { heap.push(event, at: time + interval(i, conditions.perSecond[i])) }
            let number = requests.count
            requests.append(time)
            isAnswered.append(false)
            ledger.offer(cost: 1, at: time)
            outcome.offered += 1
            act(i) { machine, now, orders in machine.request(number, now: now, &orders) }
        case .message(let message, let from, let to):
            deliver(message, from: from, to: to)
        case .delivery(let link):
            while let first = delayed[link].first, first.readyAt <= time {
                delayed[link].removeFirst()
                deliver(first.message, from: link / machines.count, to: link % machines.count)
            }
        case .written(let number, let i):
            guard isAlive[i] else { return }
            act(i) { machine, now, orders in machine.written(number, now: now, &orders) }
        case .fault(let fault):
            strike(fault)
        }
    }

    private mutating func strike(_ fault: FleetFault) {
        switch fault {
        case .lossOfEssential:
            isAlive[C.essential(of: machines)] = false
        case .partition:
            let essential = C.essential(of: machines)
            let clients = conditions.perSecond.count
            // A replica is on the other side, because that is its purpose.
            for i in machines.indices {
                side[i] = i < clients ? (i * 2 < clients ? 0 : 1) : (i == essential ? 0 : 1)
            }
        case .heal:
            side = Array(repeating: 0, count: side.count)
            let waiting = held
            held = []
            for (message, from, to) in waiting { transmit(message, from: from, to: to) }
        case .clockRate(let drift):
            clocks[C.essential(of: machines)].setDrift(drift, at: time)
        }
    }

    private mutating func act(_ i: Int, _ body: (C, ClockTime, inout Orders<C.Message>) -> Void) {
        var orders = Orders<C.Message>()
        body(machines[i], clocks[i].reading(at: time), &orders)
        for tokens in orders.spent { ledger.spentByOwner(conditions.limit.time(of: tokens)!, at: time) }
        for number in orders.writes {
            let done = max(time, lastWrite[i]) + draws.within(conditions.syncTime, .sync, i)
            lastWrite[i] = done
            heap.push(.written(number, i), at: done)
        }
        for (request, answer) in orders.answers { settle(request, answer, at: i) }
        for (to, message, bytes) in orders.sends {
            if time >= conditions.loadStart, time < end {
                outcome.messages += 1
                outcome.bytes += bytes + conditions.links.headerBytes
            }
            transmit(message, from: i, to: to)
        }
    }

    private mutating func settle(_ request: Int, _ answer: Reply, at i: Int) {
        precondition(!isAnswered[request], "request \(request) was answered twice")
        isAnswered[request] = true
        outcome.latencies.append(time - requests[request])
        let decision: Decision =
            switch answer {
            case .allowed: .admitted(limit: conditions.limit.burst)
            case .limited: .neverPasses(limit: conditions.limit.burst)
            case .unavailable: .unavailable(.timeout, limit: conditions.limit.burst)
            }
        ledger.settled(decision, cost: 1, node: i, at: time)
    }

    private mutating func deliver(_ message: C.Message, from: Int, to: Int) {
        guard isAlive[to] else { return }
        if side[from] != side[to] {
            // The link was cut while the message was in flight. TCP sends it again.
            if conditions.links == .tcp { held.append((message, from, to)) }
            return
        }
        act(to) { machine, now, orders in machine.receive(message, from: from, now: now, &orders) }
    }

    private mutating func transmit(_ message: C.Message, from: Int, to: Int) {
        let link = from * machines.count + to
        var delay = draws.within(conditions.delay, .delay, link)
        switch conditions.links {
        case .udp:
            if draws.chance(permille: conditions.lossPermille, .loss, link) || side[from] != side[to] { return }
            if draws.chance(permille: FleetConditions.latePermille, .lateness, link) {
                delay *= draws.within(1...10, .lateness, link)
            }
            heap.push(.message(message, from: from, to: to), at: time + delay)
        case .tcp:
            if side[from] != side[to] {
                held.append((message, from, to))
            } else {
                transmitInOrder(message, from: from, to: to, link: link, delay: delay)
            }
        }
    }

    private mutating func transmitInOrder(_ message: C.Message, from: Int, to: Int, link: Int, delay: Int64) {
        let arrival = max(time + delay, lastDelivery[link])
        var readyAt = arrival
        var wait = FleetConditions.retransmission
        while draws.chance(permille: conditions.lossPermille, .loss, link) {
            readyAt += wait
            wait *= 2
        }
        if readyAt == arrival, delayed[link].isEmpty {
            lastDelivery[link] = arrival
            heap.push(.message(message, from: from, to: to), at: arrival)
            return
        }
        // When this message arrives, the sender learns which packet is missing. It sends that again at once, and may
        // lose it again.
        if readyAt == arrival {
            let soon = arrival + 2 * delay
            for i in delayed[link].indices where delayed[link][i].readyAt > soon {
                if draws.chance(permille: conditions.lossPermille, .loss, link) { continue }
                delayed[link][i].readyAt = soon
                heap.push(.delivery(link: link), at: soon)
            }
        }
        // Later messages wait for a lost packet.
        delayed[link].append((message, readyAt))
        heap.push(.delivery(link: link), at: readyAt)
    }
}
