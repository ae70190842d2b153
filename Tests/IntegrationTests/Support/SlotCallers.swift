import Foundation
import MillraceBasics
import Synchronization
import TestSupport

/// Callers that want more slots of a rule than there are. They ask any node, and write down when they had which slot.
///
/// Now and then one of them dies: it never gives its slot back, and could have worked until the end of its lease.
final class SlotCallers: Sendable {
    /// The time in which a caller could rightly believe to have the slot.
    struct Possession {
        var slot: Int64
        var generation: Int64
        var from: Int64
        var to: Int64
    }

    struct Record: Sendable {
        var possessions: [Possession] = []
        /// When somebody got a slot.
        var grants: [Int64] = []
        /// Leases that the cluster ended too early.
        var lost: [String] = []
    }

    private struct State {
        var isFinishing = false
        var running: Int
        /// How many slots each thread has.
        var held: [UInt64: Int] = [:]
        var record = Record()
    }

    private let rule: String
    private let wanted: Int
    private let addresses: [(host: String, port: Int)]
    private let state: Mutex<State>

    /// Starts at once. Each of the threads wants to have `wanted` slots.
    init(rule: String, threads: Int, wanted: Int, at nodes: [ClusterHarness.Node]) {
        self.rule = rule
        self.wanted = wanted
        addresses = nodes.map { ($0.host, $0.respPort) }
        state = Mutex(State(running: threads))
        for seed in 0..<threads { Thread { [self] in run(seed: UInt64(seed)) }.start() }
    }

    /// Ends all callers. Returns what they have written down.
    func stop() -> Record {
        state.withLock { $0.isFinishing = true }
        while state.withLock({ $0.running > 0 }) { pause(seconds: 0.01) }
        return state.withLock { $0.record }
    }

    /// How many slots they have now.
    var heldCount: Int { state.withLock { $0.held.values.reduce(0, +) } }

    private struct Held {
        var id: String
        var possession: Possession
        var lease: Int64
    }

    private func run(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        var record = Record()
        var held: [Held] = []
        var client: RESPClient?
        while !state.withLock({ $0.isFinishing }) {
            do {
                let address = addresses[random.below(addresses.count)]
                let connected = try client ?? RESPClient(host: address.host, port: address.port, timeout: 1)
                client = connected
                try step(connected, &held, &random, &record)
                state.withLock { [count = held.count] in $0.held[seed] = count }
            } catch {
                // The node was killed, is frozen, or has no majority. The next one may know more.
                client = nil
                pause(seconds: 0.01)
            }
        }
        record.possessions += held.map(\.possession)
        state.withLock { [record] state in
            state.running -= 1
            state.record.possessions += record.possessions
            state.record.grants += record.grants
            state.record.lost += record.lost
        }
    }

    /// Does what is due: ends what is over, renews a lease, or takes a slot or gives one back.
    private func step(
        _ client: RESPClient, _ held: inout [Held], _ random: inout SplitMix64, _ record: inout Record
    ) throws {
        let now = MachineClock.now()
        record.possessions += held.filter { $0.possession.to <= now }.map(\.possession)
        held.removeAll { $0.possession.to <= now }
        if let i = held.firstIndex(where: { $0.possession.to - now < $0.lease * 2 / 3 }) {
            return try renew(client, &held, i, &record)
        }
        if held.isEmpty || held.count < wanted && random.below(3) > 0 {
            guard case .array(let parts) = try client.ask("MR.ENTER", rule, "gpu", "WAIT", "100") else {
                // None is free. An error means that this node has no majority: the next one may know more.
                return
            }
            guard case .bulk(let id) = parts[0], case .integer(let slot) = parts[1],
                case .integer(let generation) = parts[2], case .integer(let lease) = parts[3]
            else { throw HarnessError("\(parts)") }
            let granted = MachineClock.now()
            record.grants.append(granted)
            let possession = Possession(slot: slot, generation: generation, from: granted, to: now + lease * 1_000_000)
            // It came too late to be of use.
            guard possession.to > granted else { return }
            held.append(Held(id: id, possession: possession, lease: lease * 1_000_000))
        } else {
            var ended = held.remove(at: random.below(held.count))
            guard random.below(20) > 0 else {
                record.possessions.append(ended.possession)
                return
            }
            ended.possession.to = now
            record.possessions.append(ended.possession)
            _ = try client.ask("MR.LEAVE", ended.id)
        }
    }

    private func renew(_ client: RESPClient, _ held: inout [Held], _ i: Int, _ record: inout Record) throws {
        let sent = MachineClock.now()
        switch try client.ask("MR.RENEW", held[i].id) {
        case .integer(0):
            let ended = held.remove(at: i)
            record.possessions.append(ended.possession)
            if MachineClock.now() < ended.possession.to {
                record.lost.append("slot \(ended.possession.slot), generation \(ended.possession.generation)")
            }
        case .integer(let lease): held[i].possession.to = sent + lease * 1_000_000
        case let answer: throw HarnessError("\(answer)")
        }
    }
}
