import MillraceBasics
import MillraceLimiterCore

@testable import MillraceClusterState
@testable import MillraceHolders
@testable import MillraceOwners

/// An owner of one range, whose proposals are committed at once.
final class OwnerBench {
    var state = ReplicatedState()
    var owner = Owner(processID: NodeProcessID(node: NodeID(1), incarnation: 7))
    var terms: BucketTerms
    var rule: UInt64 = 0
    private var now = ClockTime(ns: 0)
    private var number: UInt64 = 0

    let range = RangeID(5)

    /// A token takes `seconds` to refill.
    static func terms(seconds: Double, burst: Int64) -> BucketTerms {
        let time = Int64(seconds * 1e9)
        return BucketTerms(emissionInterval: time, tolerance: burst * time, unit: 1, isExact: false)
    }

    /// `earlier` are the entries before the log's switch.
    init(seconds: Double, burst: Int64, after earlier: [Command] = []) {
        terms = OwnerBench.terms(seconds: seconds, burst: burst)
        commit(.genesis(Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters())))
        earlier.forEach(commit)
        commit(.upgrade(to: .newest))
        assign()
        wait(seconds: 3)
    }

    func commit(_ proposed: Command) {
        let command: Command = try! Command(decoding: proposed.encoded())
        owner.applied(state.apply(command, at: state.applied + 1), state: state, now: now)
        if case .release(let chunk) = command { owner.released(by: chunk) }
    }

    func tick(times: Int = 3) {
        for _ in 0..<times {
            owner.sweep(state: &state, now: now)
            owner.flush(state: state, now: now, isTick: true).proposals.forEach(commit)
        }
    }

    func wait(seconds: Double) {
        now = now + Int64(seconds * 1e9)
        tick()
    }

    /// Begins another tenure, as after a crash.
    func assign() {
        commit(.assign([Assignment(range: range, replaces: state.epoch(of: range), node: NodeID(1), incarnation: 7)]))
        tick()
    }

    func handOver() { precondition(handOverIfReady()) }

    @discardableResult
    func handOverIfReady() -> Bool {
        guard owner.release(range, state: state, now: now) else { return false }
        tick()
        assign()
        return true
    }

    private func id(_ key: UInt64) -> BucketID { BucketID(high: SplitMix64.mix(key + 1), low: SplitMix64.mix(~key)) }

    @discardableResult
    func report(keys: Range<UInt64> = 0..<1, _ fill: (inout ReportItem) -> Void) -> Answer {
        number += 1
        let items: [ReportItem] = keys.map { key in
            var item = ReportItem(range: range, id: id(key + 1 << 40), terms: terms)
            item.key = KeyIdentity(id: id(key), rule: rule, version: 0)
            fill(&item)
            return item
        }
        let report = Report(conversation: 1, number: number, verdictsSeen: .max / 2, items: items)
        defer { tick() }
        return owner.receive(report, from: NodeID(2), state: state, now: now)!
    }

    /// Takes tokens of each key, or gives them back. Returns how many requests pass.
    @discardableResult
    func take(_ cost: Int64, keys: Range<UInt64> = 0..<1, _ adjust: (inout WaitingGroup) -> Void = { _ in }) -> Int {
        var group = WaitingGroup(
            firstTicket: 1, count: 1, purpose: cost < 0 ? .giveBack : .take, time: abs(cost) * terms.emissionInterval,
            maximumWait: 0)
        adjust(&group)
        let before: UInt64 = owner.counters.admitted
        report(keys: keys) { $0.waiting = [group] }
        return Int(owner.counters.admitted - before)
    }

    /// Takes tokens of the first key that are due within a minute, and returns the id of their turn.
    func takeTurn(_ cost: Int64) -> UInt64 {
        take(cost) { $0.maximumWait = 60_000_000_000 }
        return owner.tenures[range].turns[id(0)].last!.id
    }

    func giveUp(_ turn: UInt64, epoch: UInt64? = nil) {
        let refund = Refund(
            key: id(0), bucket: id(1 << 40), turn: turn, cost: 1, epoch: epoch ?? state.epoch(of: range))
        report { $0.refunds = [refund] }
    }

    /// The tokens that the first key has used.
    var used: Int {
        let answer: Answer = report { $0.waiting = [WaitingGroup(firstTicket: 1, count: 1, time: 0, maximumWait: 0)] }
        let look: Verdict = answer.verdicts.verdicts.last!
        return Int((Double(max(0, look.tat - look.axis)) / Double(terms.emissionInterval)).rounded())
    }
}
