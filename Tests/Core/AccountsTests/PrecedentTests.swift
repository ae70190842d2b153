import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// The common rules take the short way. A ``RateLog``'s second replica has no precedents, and must get the same
/// answers, lines, notices and snapshots.
struct PrecedentTests {
    /// A rule that admits at least 100 tokens of a key.
    enum Kind: CaseIterable {
        case twoQuotas, threeQuotas, duration, envoy, overage, cappedOverage, credits, creditsAfterQuota

        var rule: Rule {
            switch self {
            case .twoQuotas: billed(quota(500), quota(100, .calendar(.day)))
            case .threeQuotas: billed(quota(100, .duration(hour)), quota(200, .calendar(.day)), quota(500))
            case .duration: AccountsTests.rule(rate(), quota(100, .duration(hour))).journaling(.duration(hour))
            case .envoy: PrecedentTests.envoy(per: 60 * second)
            case .overage: try! billed(quota(12)).with(quotas: [quota(12)], overage: 88)
            case .cappedOverage: try! billed(quota(12)).with(quotas: [quota(12)], overage: Overage.unlimited)
            case .credits: billed(quota(0)).notifying(atCredits: 50, 0)
            case .creditsAfterQuota: billed(quota(12)).notifying(atCredits: 50, 0)
            }
        }

        /// What each key gets before its first call.
        var terms: KeyRequest.Action? {
            switch self {
            case .twoQuotas, .threeQuotas, .duration, .envoy, .overage: nil
            case .cappedOverage: .cap(88)
            case .credits: .credit(100)
            case .creditsAfterQuota: .credit(88)
            }
        }

        private func billed(_ quotas: Quota...) -> Rule {
            try! Rule(name: "api", limit: rate()).with(quotas: quotas).keeping(notifyAt: [50, 100]).journaling()
        }
    }

    private static func envoy(per length: Int64) -> Rule {
        rule(try! Quota(tokens: 100, per: .aligned(length), countsRefused: true))
    }

    @Test(arguments: Kind.allCases, [15, 16]) func allButAKeysFirstCallFollowUntilOneIsRefused(kind: Kind, format: Int)
    {
        let log = RateLog(kind.rule, format: format)
        for key in ["a", "b"] {
            if let terms = kind.terms { log.edit(terms, key: key) }
            var followed: [Bool] = []
            var admitted: [UInt32] = []
            for number in 0..<11 {
                followed.append(log.ledger.shortWay(for: log.permit(10, key: key)) != nil)
                admitted.append(log.acquire(Invoked(cost: 10, keys: [key], id: "\(key)\(number)")).admitted)
                log.wait(second)
            }
            // A new key needs the judge only if it has terms.
            let isFirstFollowed: Bool = key == "b" && kind.terms == nil
            #expect(followed == [isFirstFollowed] + Array(repeating: true, count: 9) + [false], "\(key)")
            #expect(admitted == Array(repeating: 1, count: 10) + [0], "\(key)")
        }
    }

    /// Most keys of a proxy are quiet, so most of their calls open a window.
    @Test(arguments: [Period.aligned(second), .aligned(60 * second), .calendar(.minute), .duration(60 * second)])
    func aCallThatOpensAShortWindowFollows(period: Period) throws {
        let log = RateLog(rule(try Quota(tokens: 100, per: period, countsRefused: true)))
        log.take(1)
        var previous: [Int64] = []
        for windows: Int64 in [1, 1, 2, 1, 50] {
            log.wait(windows * period.length + 1_000)
            log.apply([.readClock])
            #expect(log.ledger.shortWay(for: log.permit(3)) != nil)
            previous.append(log.take(3).windows[0].previousUsed)
        }
        #expect(previous == [1, 3, 0, 3, 0])
    }

    @Test func aKeyThatHasChangedItsPlanFollowsWhileItsQuotaPays() {
        let log = RateLog(shop().journaling())
        log.take(60)
        log.edit(.plan("pro"))
        log.take(1)
        #expect(log.ledger.shortWay(for: log.permit(939)) != nil && log.ledger.shortWay(for: log.permit(940)) == nil)
        log.take(939)
        log.take(5)
        #expect(log.bill == ["- 60 0 0", "pro 945 0 5"])
    }

    // MARK: Random calls

    private static func randomRule(_ random: inout SplitMix64) throws -> Rule {
        let short: [Period] = [.aligned(second), .aligned(10 * second), .duration(5 * second), .calendar(.minute)]
        let long: [Period] = [.calendar(.month), .calendar(.day), .duration(hour)]
        let periods: [Period] = random.pick([
            [random.pick(short)], [random.pick(long)], [random.pick(short), random.pick(long)],
            [random.pick(long), random.pick(short)],
        ])
        let countsRefused: Bool = random.below(3) == 0
        let quotas: [Quota] = try periods.map {
            try Quota(tokens: random.pick([20, 60, 400]), per: $0, countsRefused: countsRefused)
        }
        let plans: [Plan] = try [
            Plan(name: "pro", quotas: [quota(40, periods.last!)], overage: random.pick([90, Overage.unlimited])),
            Plan(name: "staff", isUnlimited: true),
        ]
        return try Rule(name: "api", limit: random.pick([rate(), .unlimited])).with(quotas: quotas, plans: plans)
            .keeping(random.pick([nil, nil, 3]), notifyAt: random.pick([[], [50, 100, 200]]))
            .notifying(atCredits: 30, 0).journaling(random.pick([nil, periods[0]]))
    }

    private static func randomChange(_ random: inout SplitMix64) -> KeyRequest.Action {
        random.pick([
            .plan("pro"), .plan("pro"), .plan("staff"), .plan(nil), .credit(70), .credit(70), .cap(25), .grant(9),
            .refund(9), .reset, .newWindow, .erase, .startDay(9), .until(.after(13 * second), then: nil),
        ])
    }

    @Test(.slow, arguments: [15, 16]) func theyAgreeWithTheJudgeUnderAnyRule(format: Int) throws {
        var followed: (all: Int, withCredits: Int, withOverage: Int) = (0, 0, 0)
        for seed in FuzzRun("precedents of any rule", usually: 12) {
            var random = SplitMix64(seed: UInt64(seed))
            let log = RateLog(try PrecedentTests.randomRule(&random), format: format)
            var calls: [Invoked] = []
            log.edit(seed % 2 == 0 ? .credit(300) : .plan("pro"), key: "a")
            for number in 0..<200 {
                let key: String = random.pick(["a", "a", "b", "10.0.0.1", "address:1"])
                switch random.below(50) {
                case 0: if random.below(3) == 0 { log.follow([try PrecedentTests.randomRule(&random)]) }
                case 1: log.wait(random.pick([60 * second, hour, day - log.ledger.wall % day - second / 2, 20 * day]))
                case 2..<10: log.wait(random.pick([second / 10, second, 4 * second]))
                case 10..<14: log.edit(PrecedentTests.randomChange(&random), key: key)
                case 14: if !calls.isEmpty { log.undo(random.pick(calls)) }
                case 15: log.reserve(Invoked(cost: 9, keys: [key], id: "\(number)"), as: UInt64(number + 1))
                case 16: log.charge(log.permit(25, key: key))
                case 17: log.call([log.permit(2, key: key), log.permit(2, key: "team")])
                default:
                    let call = Invoked(cost: random.pick([1, 2, 7, 15]), keys: [key], id: "\(number)")
                    log.apply([.readClock])
                    let follows: Bool = log.ledger.shortWay(for: log.permit(call.cost, key: key)) != nil
                    let particulars: [AccountAnswer.Particulars] = log.acquire(call).particulars ?? []
                    calls.append(call)
                    guard follows else { continue }
                    followed.all += 1
                    if particulars.contains(where: { $0.fromCredits > 0 }) { followed.withCredits += 1 }
                    if particulars.contains(where: { $0.overage?.used ?? 0 > 0 }) { followed.withOverage += 1 }
                }
            }
        }
        #expect(followed.all > FuzzRun.share(of: 400), "\(followed)")
        #expect(min(followed.withCredits, followed.withOverage) > FuzzRun.share(of: 5), "\(followed)")
    }
}
