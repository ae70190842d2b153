import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceClusterState

/// Which exports speak of a restore.
struct RestoresTests {
    private let day: Int64 = 86_400_000_000_000

    private func found(_ restores: Restores, _ window: KeyQuery.Window?, onDay now: Int64) throws -> [Int64]? {
        let rule: Rule = try Rule(name: "api", limit: .unlimited).with(
            quotas: [Quota(tokens: 10, per: .calendar(.month))], plans: [], blockFor: nil)
        var query = KeyQuery()
        query.usage = window
        return restores.affecting(query, under: AccountPolicy(rule), at: now * day).map {
            [$0.backupAt / day, $0.at / day]
        }
    }

    @Test func anExportSpeaksOfItWhileOneOfItsWindowsMayLackCalls() throws {
        var restores = Restores()
        restores.add(backupAt: 130 * day)
        for now: Int64 in [133, 140] { restores.follow(now * day) }
        #expect(try found(restores, nil, onDay: 140) == nil)
        // A month may have 31 days, and is kept for 400.
        for (window, lastDay): (KeyQuery.Window, Int64) in [(.current, 163), (.previous, 194), (.since(0), 563)] {
            #expect(try found(restores, window, onDay: lastDay) == [130, 133])
            #expect(try found(restores, window, onDay: lastDay + 1) == nil)
        }
        #expect(try found(restores, .since(164 * day), onDay: 170) == nil)
    }

    @Test func aRestoreIsClosedForOneRuleOrForAllUntilTheNextOne() throws {
        let rules: [VersionedRule] = try ["api", "other"].map {
            VersionedRule(rule: try Rule(name: $0, limit: .unlimited), version: 1)
        }
        var restores = Restores()
        restores.add(backupAt: 130 * day)
        restores.follow(133 * day)
        for rule in ["other", "unknown"] { restores.close(rule: rule, among: rules) }
        #expect(try found(restores, .current, onDay: 140) == [130, 133] && restores.closedRules == ["other"])
        restores.close(rule: "api", among: rules)
        #expect(try found(restores, .current, onDay: 140) == nil)
        restores.add(backupAt: 135 * day)
        #expect(try found(restores, .current, onDay: 140) != nil)
        restores.close(rule: nil, among: rules)
        #expect(restores == Restores())
    }

    @Test func noRestoreIsForgottenOrLiesInTheFuture() throws {
        var restores = Restores()
        for time: Int64 in 100..<120 {
            restores.add(backupAt: time * day)
            restores.follow((time + 1) * day)
        }
        restores.closedRules = ["other"]
        var (writer, other) = (ByteWriter(), Restores())
        restores.encode(into: &writer, format: .newest)
        var reader = ByteReader(writer.bytes)
        try other.read(from: &reader, format: .newest)
        #expect(try other == restores && found(other, .current, onDay: 120) == [100, 120])
        other.follow(110 * day)
        #expect(try found(other, .current, onDay: 110) == [100, 110])
    }
}
