import MillraceAccounts
import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceClusterState

/// What log format 12 adds to the accounts.
struct AccountStateTests {
    private final class Log {
        var state = ReplicatedState()
        var wall: Int64 = 1_800_000_000_000_000_000

        init() throws {
            apply(.genesis(Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters())))
            apply(.upgrade(to: .newest))
            try put(startDay: 1)
        }

        func apply(_ command: Command) {
            #expect((try? Command(decoding: command.encoded())) == command)
            _ = state.apply(command, at: state.applied + 1)
        }

        func change(_ changes: [RuleChange]) {
            apply(.rules(changes, RequestID(incarnation: 1, number: state.applied)))
        }

        func put(startDay: Int) throws {
            let quota = try Quota(tokens: 100, per: .calendar(.month, startDay: startDay))
            change([.put(try Rule(name: "r", limit: .unlimited).with(quotas: [quota], plans: [Plan(name: "pro")]))])
        }

        func operate(_ operation: AccountOperation) {
            var batch = AccountBatch(
                proposer: NodeProcessID(node: NodeID(1), incarnation: 1), number: state.applied, after: state.applied,
                operations: [operation])
            (batch.clock, batch.deadline) = (ClockReading(wall: wall, passed: 0), 1)
            apply(.accounts(batch))
        }

        func act(_ action: KeyRequest.Action) {
            operate(.change(KeyRequest(rule: "r", key: [1], action: action), by: .unknown))
        }

        var plans: Int { state.accounts.counts.plans }
    }

    @Test func aDeletedRulesPlansStayUntilNoRollbackCanRestoreIt() throws {
        let log = try Log()
        log.act(.plan("pro"))
        let version = log.state.applied
        log.change([.delete("r")])
        log.change([.rollBack(to: version, prefix: "")])
        log.change([.delete("r")])
        log.state = try ReplicatedState(snapshot: log.state.snapshot())
        for burst in 1...Int64(RuleHistory.maximumChanges / 128) {
            #expect(log.plans == 1)
            log.change(
                try (0..<128).map {
                    .put(try Rule(name: "s\($0)", limit: Limit(tokens: 1, per: 1_000_000, burst: burst)))
                })
        }
        #expect(log.plans == 0)
    }

    @Test func aReplicaFromASnapshotGoesOnLikeTheOthers() throws {
        let logs = [try Log(), try Log()]
        let day: Int64 = 86_400_000_000_000
        var part = Reserved.Part(account: BucketID(high: 1, low: 1), rule: 1, cost: 9)
        part.rate = Reserved.Rate(bucket: part.account, range: RangeID(3), takenAt: AxisTime(ns: 5), drainTime: 90)
        let steps: [(Log) throws -> Void] = [
            { $0.act(.grant(1)) }, { try $0.put(startDay: 20) }, { $0.wall += 20 * day }, { $0.act(.grant(2)) },
            {
                $0.operate(
                    .call(LoggedCall([], reserving: Reserved(id: 7, life: 100, caller: 2, cost: 9, parts: [part]))))
            },
            { $0.wall -= day }, { $0.act(.show) }, { $0.operate(.setClock) }, { $0.act(.grant(3)) },
            { $0.operate(.drains(part.account, interval: 1, unit: 1)) },
        ]
        for step in steps {
            for log in logs { try step(log) }
            logs[1].state = try ReplicatedState(snapshot: logs[1].state.snapshot())
            #expect(logs[0].state.snapshot() == logs[1].state.snapshot())
        }
        let open = logs[1].state.accounts.holds.count
        #expect(open == 1)
    }
}
