import MillraceBasics
import MillraceLimiterCore
import Raft
import TestSupport
import Testing

@testable import MillraceAccounts
@testable import MillraceClusterState

/// A rule's move to the log, entry by entry. It refills a token a second, and has a burst of 100.
struct MoveStateTests {
    private static let second: Int64 = 1_000_000_000

    private final class Log {
        var state = ReplicatedState()
        private let range = RangeID(5)
        private let key: [UInt8] = [1]
        private var rule: Rule
        private var bounds: UInt64 = 0

        init(countedBy: CountedBy = .either, format: Format = .newest) throws {
            rule = try Rule(name: "r", limit: Limit(tokens: 1, per: second, burst: 100)).counted(by: countedBy)
            apply(.genesis(Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters())))
            apply(.upgrade(to: format))
            put(rule)
            assign()
        }

        /// Begins another tenure, as after a crash.
        func assign() {
            apply(
                .assign([Assignment(range: range, replaces: state.epoch(of: range), node: NodeID(1), incarnation: 9)]))
            bounds = 0
        }

        /// Each entry meets a state that has just come from a snapshot.
        @discardableResult
        func apply(_ command: Command) -> [Effect] {
            #expect((try? Command(decoding: command.encoded())) == command)
            if !state.awaitsSwitch { state = try! ReplicatedState(snapshot: state.snapshot()) }
            return state.apply(command, at: state.applied + 1)
        }

        func put(_ rule: Rule) { apply(.rules([.put(rule)], RequestID(incarnation: 1, number: state.applied))) }
        func move() { put(rule.counted(by: .log)) }
        func addQuota() throws { put(try rule.with(quotas: [Quota(tokens: 500, per: .calendar(.day))])) }

        var home: MoveCause? { state.home(ofRule: "r") }
        private var hash: UInt64 { state.accounts.hash(ofRule: "r") }

        private var account: BucketID {
            let key: [UInt8] = key
            return KeyedHash(secret: (1, 2)).bucket(rule: hash, key: key.span.bytes, identity: (0, 0), tau: 0).1
        }

        /// The owner says that the key has used so many tokens.
        func cover(used: Int64, hasFollowed: Bool) {
            let (stamp, tag) = (AxisTime(ns: 50 * second), LimitTag(rule: hash, terms: BucketTerms(rule.limit)))
            var cover = Cover(
                range: range, epoch: state.epoch(of: range), stamp: stamp, horizon: stamp + second,
                bounds: [Bound(id: account, time: stamp + used * second, tag: tag)], firstBound: bounds)
            (cover.followed, bounds) = (hasFollowed ? state.applied : 0, bounds + 1)
            apply(.covers([cover], RequestID(incarnation: 9, number: bounds)))
        }

        @discardableResult
        func operate(_ operations: [AccountOperation]) -> [AccountOutcome] {
            let effects: [Effect] = apply(MoveStateTests.batch(operations, at: state.applied))
            guard case .accounts(let outcomes)? = effects.last else { preconditionFailure("no outcomes") }
            return outcomes
        }

        /// Asks for 200 single tokens.
        func ask(inherited: Int64? = 0) -> AccountAnswer {
            var request = AccountRequest(account: account, limits: .rule(hash, plan: .none), cost: 1, count: 200)
            request.terms = CallTerms(range: range)
            request.terms!.inherited = inherited
            guard case .answer(let answer) = operate([.request(request)])[0] else { preconditionFailure("no answer") }
            return answer
        }

        func reset() { operate([.change(KeyRequest(rule: "r", key: key, action: .reset), by: .unknown)]) }
    }

    private static func batch(_ operations: [AccountOperation], at index: LogIndex) -> Command {
        var batch = AccountBatch(
            proposer: NodeProcessID(node: NodeID(1), incarnation: 1), number: index, after: index,
            operations: operations)
        (batch.clock, batch.deadline) = (ClockReading(wall: 1_800_000_000 * second, passed: 0), 1)
        return .accounts(batch)
    }

    @Test func aCallMovesItsRuleAndWaitsForTheExactBound() throws {
        let log = try Log()
        log.cover(used: 70, hasFollowed: true)
        #expect(log.ask().result == .postponed)
        #expect(log.home == .severalPermits)
        log.cover(used: 75, hasFollowed: false)
        for _ in 0..<2 { #expect(log.ask().result == .postponed) }
        log.cover(used: 60, hasFollowed: true)
        log.operate([])
        // The margin for drifting clocks costs a hundredth of a token.
        #expect([log.ask().admitted, log.ask().admitted] == [39, 0])
    }

    @Test func aMoveIsInTheHistoryWithItsFirstAuthor() throws {
        let log = try Log()
        func attribute(to author: String) {
            let origin = ChangeOrigin(author: author, wallTimeMs: 7)
            log.apply(.rules([.attributeMove("r")], RequestID(incarnation: 1, number: 0), by: origin))
        }
        attribute(to: "too early")
        #expect(log.state.ruleMoves.isEmpty)
        _ = log.ask()
        var move = PastRuleMove(
            version: log.state.applied, name: "r", origin: .unknown, cause: "a call for several permits")
        #expect(log.state.ruleMoves == [move])
        for author in ["search", "payments"] { attribute(to: author) }
        log.apply(.rules([.delete("r")], RequestID(incarnation: 1, number: 0)))
        move.origin = ChangeOrigin(author: "search", wallTimeMs: 7)
        #expect(log.state.ruleMoves == [move] && log.state.ruleChanges.count == 2)
    }

    @Test func aChangeThatMovesARuleIsAMoveToo() throws {
        #expect(try Log(countedBy: .log).state.ruleMoves.isEmpty)
        let log = try Log()
        try log.addQuota()
        #expect(log.state.ruleMoves.map(\.version) == [log.state.applied])
    }

    @Test func theLastFormatGetsNoChangeThatItsNodesCannotRead() throws {
        let rule = try Rule(name: "r", limit: .unlimited).with(quotas: [Quota(tokens: 5, per: .calendar(.day))])
        #expect(RuleChange.put(rule).refusal(in: .rows) == nil)
        for change in [RuleChange.attributeMove("r"), .put(try rule.keeping(Bookkeeping(keepWindows: 0)))] {
            #expect(change.refusal(in: .rows)?.hasSuffix("needs log format 16: upgrade all nodes first") == true)
            #expect(change.refusal(in: .audit) == nil)
        }
    }

    @Test func afterACrashACallMustSayWhatItsKeyMayHaveUsed() throws {
        let log = try Log()
        log.cover(used: 0, hasFollowed: true)
        log.move()
        log.assign()
        log.cover(used: 0, hasFollowed: true)
        log.operate([])
        #expect(log.ask(inherited: nil).result == .postponed)
        #expect(log.ask(inherited: 6 * Self.second).admitted == 94)
    }

    @Test func aResetDuringTheMoveIsNotUndoneByTheBound() throws {
        let log = try Log()
        log.move()
        log.reset()
        log.cover(used: 60, hasFollowed: true)
        log.operate([])
        #expect(log.ask().admitted == 100)
    }

    @Test func aRuleThatStaysWithItsOwnersRejectsTheCall() throws {
        let log = try Log(countedBy: .owners)
        #expect(log.ask().result == .undecided(.starting))
        #expect(log.home == nil)
    }

    @Test func aNewRuleWaitsForNoOwnerAndNeverMovesBack() throws {
        let log = try Log(countedBy: .log)
        #expect(log.ask().admitted == 100)
        log.put(try Rule(name: "r", limit: Limit(tokens: 1, per: Self.second, burst: 120)))
        #expect(log.ask().admitted == 20)
    }

    @Test func theUpgradeMovesARuleWithAQuota() throws {
        let log = try Log(format: .calls)
        try log.addQuota()
        #expect(log.home == nil)
        #expect(log.ask().result == .undecided(.notUpgraded))
        log.apply(.upgrade(to: .rates))
        #expect(log.home == .rule)
        log.cover(used: 60, hasFollowed: true)
        log.operate([])
        #expect(log.ask().admitted == 39)
    }

    /// Gives half of the bounds to a rule, and lets the owners follow the log.
    private func followed(_ command: Command, at index: LogIndex, rule: UInt64) -> Command {
        guard case .covers(var covers, let request) = command else { return command }
        for i in covers.indices where covers[i].followed > 0 {
            covers[i].followed = index - 1
            for k in covers[i].bounds.indices where covers[i].bounds[k].tag.limit == 1 {
                covers[i].bounds[k].tag.limit = LimitTag.limit(ofRule: rule)
            }
        }
        return .covers(covers, request)
    }

    @Test func aReplicaFromASnapshotTakesOverTheSameKeys() throws {
        let rule = try Rule(name: "r", limit: Limit(tokens: 1, per: Self.second, burst: 100))
        var keys: Int = 0
        for seed in FuzzRun("moves of rules", usually: 200) {
            var writer = CommandWriter(seed: UInt64(seed))
            var original = ReplicatedState()
            var copy = ReplicatedState()
            for index in LogIndex(1)...150 {
                if index == 120 { copy = try ReplicatedState(snapshot: original.snapshot()) }
                let request = RequestID(incarnation: 8, number: index)
                let command: Command =
                    switch index {
                    case 1: CommandWriter.genesis
                    case 2: .rules([.put(rule)], request)
                    case 120: .rules([.put(rule.counted(by: .log))], request)
                    case 121... where index % 3 == 0: Self.batch([], at: index)
                    default: followed(writer.command(at: index), at: index, rule: original.accounts.hash(ofRule: "r"))
                    }
                _ = original.apply(command, at: index)
                if index >= 120 { _ = copy.apply(command, at: index) }
            }
            let haveSameBytes: Bool = original.snapshot() == copy.snapshot()
            #expect(haveSameBytes, "seed \(seed)")
            keys += original.accounts.used.buckets
        }
        #expect(keys > FuzzRun.share(of: 100))
    }
}
