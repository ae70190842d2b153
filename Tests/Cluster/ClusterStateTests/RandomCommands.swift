import MillraceBasics
@testable import MillraceClusterState
import MillraceDescriptors
import MillraceLimiterCore
import MillraceSlots
import Raft
import TestSupport

/// Writes random log entries. Most are as a real cluster would write them. Some are late, repeated, or have a wrong
/// epoch.
struct CommandWriter {
    var generator: SplitMix64
    /// The log uses only a few ranges, so that much happens in each.
    static let ranges = (0..<3).map { RangeID($0) }
    /// More buckets than fit into a table of ``capacity``.
    static let ids = (0..<60).map { number(UInt64($0)) }

    /// A bucket of one of three tolerance classes.
    private static func number(_ i: UInt64) -> BucketID {
        let toleranceClass: UInt64 = 28 + i % 3
        return BucketID(high: (i + 1) &* 0x9e37_79b9_7f4a_7c15, low: i << 6 | toleranceClass)
    }

    static let capacity = 16
    private static let names = ["api", "login", "search", "upload"]

    private var epochs = [UInt64](repeating: 0, count: RangeID.count)
    private var clocks = [Int64](repeating: 1_000_000_000, count: RangeID.count)
    private var proposedBounds = [UInt64](repeating: 0, count: RangeID.count)
    private var isUpgraded = false
    private var request: UInt64 = 0
    private var chunks: [ReleaseChunk] = []

    init(seed: UInt64) { generator = SplitMix64(seed: seed) }

    static var genesis: Command {
        var parameters = ClusterParameters()
        parameters.boundsPerRange = capacity
        return .genesis(Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: parameters))
    }

    /// The entry for `index`.
    mutating func command(at index: LogIndex) -> Command {
        if !chunks.isEmpty, generator.chance(oneIn: 2) {
            // Usually in order; sometimes one is repeated or comes too early.
            return .release(generator.chance(oneIn: 6) ? generator.pick(chunks) : chunks.removeFirst())
        }
        let range = generator.pick(CommandWriter.ranges)
        let epoch = generator.chance(oneIn: 10) ? epochs[range.index] + 1 : epochs[range.index]
        switch generator.below(27) {
        case 0: return CommandWriter.genesis
        case 20:
            request += 1
            let member = generator.member()
            return .members(
                [generator.pick([.add(member), .move(member), .remove(member.node)])],
                RequestID(incarnation: 7, number: request))
        case 21:
            isUpgraded = true
            return .upgrade(to: .newest)
        case 25: return .budget(keys: generator.below(1 << 20))
        case 26:
            let stamp = Stamp(range: range, epoch: epoch, axis: AxisTime(ns: clocks[range.index] + 5_000_000_000))
            return .outage(
                [stamp], by: generator.member().node, isCertain: generator.chance(oneIn: 3),
                RequestID(incarnation: 7, number: 0))
        case 22...24:
            request += 1
            return .slots(
                (0..<1 + generator.below(3)).map { _ in generator.slotOperation(at: index) },
                RequestID(incarnation: 7, number: request))
        case 1: return rules()
        case 2, 3:
            if epoch == epochs[range.index] { (epochs[range.index], proposedBounds[range.index]) = (index, 0) }
            return .assign([
                Assignment(
                    range: range, replaces: epoch, node: NodeID(1 + UInt32(generator.below(3))),
                    incarnation: generator.next())
            ])
        case 4:
            clocks[range.index] += generator.within(0...20_000_000_000)
            let stamp = AxisTime(ns: clocks[range.index])
            let count = 1 + generator.below(3)
            chunks += (0..<count).map { k in
                ReleaseChunk(
                    range: range, epoch: epoch, chunk: (UInt32(k), of: UInt32(count)), stamp: stamp,
                    tats: bounds(after: stamp), floors: k == count - 1 ? floors(stamp) : [])
            }
            return .release(chunks.removeFirst())
        default: return covers()
        }
    }

    private mutating func covers() -> Command {
        request += 1
        var covers: [Cover] = []
        for range in CommandWriter.ranges where generator.chance(oneIn: 2) {
            clocks[range.index] += generator.within(0...3_000_000_000)
            // A late cover has an older stamp than the last one.
            let stamp = AxisTime(ns: clocks[range.index] - (generator.chance(oneIn: 5) ? 4_000_000_000 : 0))
            covers.append(
                Cover(
                    range: range, epoch: generator.chance(oneIn: 10) ? 1 : epochs[range.index], stamp: stamp,
                    horizon: stamp + 750_000_000, bounds: bounds(after: stamp),
                    firstBound: isUpgraded ? proposedBounds[range.index] : 0))
            if isUpgraded {
                var own = SplitMix64(seed: UInt64(truncatingIfNeeded: stamp.ns))
                covers[covers.count - 1].queues = covers.last!.bounds.prefix(2).map {
                    own.queue(of: $0.id, after: stamp)
                }
                covers[covers.count - 1].followed = request
            }
            if covers.last!.epoch == epochs[range.index] {
                proposedBounds[range.index] += UInt64(covers.last!.bounds.count)
            }
        }
        return .covers(covers, RequestID(incarnation: 7, number: request))
    }

    private mutating func bounds(after stamp: AxisTime) -> [Bound] {
        var bounds: [BucketID: AxisTime] = [:]
        for _ in 0..<generator.below(8) {
            bounds[generator.pick(CommandWriter.ids)] = stamp + generator.within(-1_000_000_000...30_000_000_000)
        }
        return bounds.sorted { $0.key < $1.key }.map {
            Bound(id: $0.key, time: $0.value, tag: isUpgraded ? generator.tag() : .none)
        }
    }

    private mutating func floors(_ stamp: AxisTime) -> [AxisTime] {
        if generator.chance(oneIn: 2) { return [] }
        return (0..<BucketID.classes).map { _ in
            generator.chance(oneIn: 2) ? .never : stamp + generator.within(-1_000_000_000...1_000_000_000)
        }
    }

    mutating func rules() -> Command {
        request += 1
        var changes: [RuleChange] = []
        for _ in 0...generator.below(3) {
            let name = generator.pick(CommandWriter.names)
            changes.append(generator.chance(oneIn: 4) ? .delete(name) : .put(generator.rule(named: name)))
        }
        if generator.chance(oneIn: 6) { changes = [generator.domainChange()] }
        if generator.chance(oneIn: 8) { changes = [.rollBack(to: UInt64(generator.below(100)), prefix: "")] }
        return .rules(
            changes, RequestID(incarnation: 7, number: request),
            by: ChangeOrigin(author: "ann", wallTimeMs: Int64(request)))
    }
}

extension SplitMix64 {
    mutating func limit() -> Limit {
        try! Limit(tokens: 1 + Int64(below(100)), per: 1_000_000_000, burst: 1 + Int64(below(1_000)))
    }

    mutating func rule(named name: String) -> Rule {
        let keys = (0..<below(4)).map { "key \($0)" }
        let isDelayed = chance(oneIn: 2)
        let (limit, limits) = (limit(), keys.map { _ in self.limit() })
        let canBeDivided = !isDelayed && ([limit] + limits).allSatisfy { $0.burst > 1 }
        let concurrency = chance(oneIn: 3) ? concurrency() : nil
        let isTried = concurrency == nil && name != "api" && chance(oneIn: 6)
        return try! Rule(
            name: name, limit: limit, onLimit: isDelayed ? .delay(1 + Int64(below(1_000_000))) : .reject,
            onIsolation: pick(OnIsolation.allCases), exact: chance(oneIn: 2), shadow: chance(oneIn: 2)
        ).reserving(percentForCritical: canBeDivided ? below(100) : 0).overriding(
            zip(keys, limits).map { Rule.Override(key: $0, limit: $1) }
        ).limiting(to: concurrency).trying(beside: isTried ? "api" : nil)
    }

    private mutating func concurrency() -> Concurrency {
        let weights = (0..<below(3)).map { Concurrency.Weight(client: "client \($0)", weight: 1 + below(100)) }
        return try! Concurrency(slots: 1 + below(4), lease: within(Concurrency.leases), weights: weights)
    }

    /// An operation about one of a few slots.
    mutating func slotOperation(at index: UInt64) -> SlotOperation {
        let id = SlotID(high: 1, low: UInt64(below(40)))
        switch below(9) {
        case 0: return .renew(id)
        case 1, 2: return .giveBack(id)
        case 3: return .expire(id, since: index - UInt64(below(Int(min(index, 20)))))
        case 4: return .forget(origin: UInt64(below(3)))
        default:
            return .take(
                SlotClaim(
                    id: id, rule: pick(["api", "login", "search"]), pool: BucketID(high: 1 + UInt64(below(3)), low: 0),
                    client: (hash: UInt64(below(3)), weight: UInt8(1 + below(3))), lease: within(Concurrency.leases),
                    origin: UInt64(below(3))))
        }
    }

    mutating func domainChange() -> RuleChange {
        let name = pick(["web", "mail"])
        if chance(oneIn: 4) { return .deleteDomain(name) }
        let rules = ["a", "b", "c"].filter { _ in chance(oneIn: 2) }.map { rule(named: "envoy.\(name).\($0)") }
        let descriptors = rules.map { Descriptor(key: $0.name, limit: DescriptorLimit(.rule($0.name))) }
        return .putDomain(Domain(name: name, descriptors: descriptors), rules: rules)
    }

    /// A random command with any numbers that the types allow. Times are those that an axis can reach.
    mutating func command() -> Command {
        switch below(10) {
        case 9: return .budget(keys: Int(number() as UInt32))
        case 8:
            return .outage(
                list(upTo: 4) {
                    Stamp(range: $0.range(), epoch: $0.number(), axis: AxisTime(ns: $0.within(0...1 << 60)))
                },
                by: member().node, isCertain: chance(oneIn: 2), RequestID(incarnation: number(), number: number()))
        case 7:
            return .slots(
                list(upTo: 4) { $0.slotOperation(at: 30) }, RequestID(incarnation: number(), number: number()))
        case 0:
            var parameters = ClusterParameters()
            parameters.rho = Int64(below(100_000_001))
            parameters.horizon = within(1_000_000...60_000_000_000)
            parameters.boundsPerRange = 16 + below(1_000)
            return .genesis(
                Genesis(secretHigh: number(), secretLow: number(), cluster: number(), parameters: parameters))
        case 1:
            return .rules(
                list(upTo: 4) { generator in
                    let name = generator.pick(["a", "some.rule", "x-1"])
                    if generator.chance(oneIn: 5) { return generator.domainChange() }
                    if generator.chance(oneIn: 5) { return .rollBack(to: generator.next(), prefix: name) }
                    return generator.chance(oneIn: 3) ? .delete(name) : .put(generator.rule(named: name))
                }, RequestID(incarnation: number(), number: number()),
                by: ChangeOrigin(author: pick(["", "deploy", "user:ann"]), wallTimeMs: within(0...1 << 50)))
        case 2:
            return .assign(
                list(upTo: 5) {
                    Assignment(
                        range: $0.range(), replaces: $0.number(), node: NodeID(1 + UInt32($0.below(9))),
                        incarnation: $0.number())
                })
        case 3:
            return .covers(
                list(upTo: 4) {
                    var cover = Cover(
                        range: $0.range(), epoch: $0.number(), stamp: $0.axis(), horizon: $0.axis(),
                        bounds: $0.bounds(), firstBound: $0.number()
                    )
                    cover.axisLag = AxisLag(since: $0.number(), time: $0.within(-1_000...1_000))
                    for bound in cover.bounds.prefix(2) {
                        cover.queues.append($0.queue(of: bound.id, after: AxisTime(ns: 0)))
                    }
                    cover.followed = $0.number()
                    return cover
                }, RequestID(incarnation: number(), number: number()))
        case 4:
            return .members(
                list(upTo: 4) { generator in
                    let member = generator.member()
                    return generator.pick([.add(member), .move(member), .remove(member.node)])
                }, RequestID(incarnation: number(), number: number()))
        case 5: return .upgrade(to: pick(Format.allCases))
        default:
            let floors = chance(oneIn: 2) ? [] : (0..<BucketID.classes).map { _ in axis() }
            return .release(
                ReleaseChunk(
                    range: range(), epoch: number(), chunk: (number(), of: number()), stamp: axis(), tats: bounds(),
                    floors: floors))
        }
    }

    mutating func queue(of key: BucketID, after axis: AxisTime) -> LoggedQueue {
        let turns = (0..<below(4)).map {
            LoggedQueue.Turn(id: number(), time: within(1...1_000), due: axis + Int64($0) * 9_000_000_000)
        }
        return LoggedQueue(of: key, unlistedEnd: chance(oneIn: 3) ? axis + 5_000_000_000 : .never, turns: turns)
    }

    mutating func member() -> ClusterMember {
        let host = pick(["10.0.0.1", "::1", "a.example", String(repeating: "x", count: Address.maximumHostBytes)])
        return ClusterMember(node: NodeID(1 + UInt32(below(9))), address: Address(host: host, port: 1 + below(65_535)))
    }

    private mutating func range() -> RangeID { RangeID(below(RangeID.count)) }
    private mutating func axis() -> AxisTime { AxisTime(ns: number() >> 2) }
    private mutating func bounds() -> [Bound] {
        list(upTo: 5) { Bound(id: BucketID(high: $0.next(), low: $0.number()), time: $0.axis(), tag: $0.tag()) }
    }

    mutating func tag() -> LimitTag { LimitTag(limit: UInt64(below(2)), emissionInterval: within(1...2), unit: 1) }
}
