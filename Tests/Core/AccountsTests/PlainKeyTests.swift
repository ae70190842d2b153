import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// Plain keys beside snapshots, the clock and the budget. The tests of the Redis port have their commands.
struct PlainKeyTests {
    /// One for each kind of value. All live for 100 seconds.
    private let actions: [PlainCommand.Action] = [
        .add(Addition(-3, .after(100_000), .ifNew)), .stamp(7.5, since: 0, cost: 2, limit: 5, life: 100_000),
        .bucket(LibraryBucket(.wholeTokens, rate: 1, capacity: 50, cost: 20)!),
        .period(now: 5, start: 5, length: 50, counts: true),
    ]

    @Test func aSnapshotKeepsAllKinds() throws {
        var running = Ledger()
        var restarted = Ledger()
        for _ in 0..<4 {
            let results: [PlainResult] = running.execute(actions)
            #expect(restarted.execute(actions) == results)
            try restarted.restart()
            #expect(restarted.bytes == running.bytes)
            #expect(restarted.table.plain.count == 5)
        }
        running.wait(101 * second)
        _ = running.execute([])
        #expect(running.table.plain.count == 0)
    }

    @Test func keysKeepTheirTimeWhenTheClockIsSet() {
        var ledger = Ledger()
        _ = ledger.execute(actions)
        ledger.wall -= day
        let end: Int64 = ledger.wall / 1_000_000 + 100_000
        #expect(ledger.execute([.add(Addition(1, .at(end)))])[0].left == 100_000)
        _ = ledger.apply(AccountBatch(of: .setClock, after: ledger.index))
        ledger.wait(10 * second)
        let results: [PlainResult] = ledger.execute(actions.map { _ in .read })
        #expect(results.allSatisfy { $0.left == 90_000 && $0.end == end })
        #expect(ledger.execute(actions)[2].level == 40)
    }

    @Test func onlyNewKeysAndLongerLogsNeedRoom() {
        var ledger = Ledger()
        #expect(ledger.execute(actions, room: 3).map(\.failure) == [nil, nil, .noRoom, .noRoom])
        #expect(ledger.execute(actions, room: 0).map(\.failure) == [nil, nil, .noRoom, .noRoom])
        let stamp: PlainCommand.Action = .stamp(8, since: 0, cost: 1, limit: 99, life: 1_000)
        let failures: [PlainFailure?] = (0..<3).map { _ in ledger.execute([.read, stamp], room: 0)[1].failure }
        #expect(failures == [nil, nil, .noRoom])
    }
}

extension AccountBatch {
    fileprivate init(of operation: AccountOperation, after index: LogIndex) {
        self.init(proposer: Ledger.process, number: index + 1, after: index, operations: [operation])
        deadline = Period.latestTime
    }
}

extension Ledger {
    /// Each action has a key of its own.
    fileprivate mutating func execute(_ actions: [PlainCommand.Action], room: Int = 100) -> [PlainResult] {
        let commands: [PlainCommand] = actions.indices.map { PlainCommand(actions[$0], key: account("\($0)")) }
        let batch = AccountBatch(of: .plain(PlainCommands(commands, room: room)), after: index)
        guard case .plain(let results)? = apply(batch)?.first else { preconditionFailure("no results") }
        return results
    }
}
