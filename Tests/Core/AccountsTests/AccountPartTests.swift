import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// Gives a key each of its parts in turn. A ``RateLog`` compares its snapshots, and each precedent with the judge.
struct AccountPartTests {
    private let log = RateLog(rule(rate(), quota(1_000), plans: shopPlans).keeping(notifyAt: [50]))

    private func give(_ part: Account.Part) throws {
        switch part {
        case .name, .bucket: log.take(50)
        case .plan: log.edit(.plan("trial"))
        case .planEnd: log.edit(.until(.after(second / 2), then: "pro"))
        case .terms: log.edit(.credit(5))
        case .zone: log.edit(.timeZone(try TimeZoneRules(name: "Etc/GMT-2", offset: 7_200, changes: [])))
        case .block: log.edit(.block(hour))
        case .loans: log.take(1, want: 5)
        case .waitingCalls:
            var request: AccountRequest = log.permit(1)
            (request.terms, request.wait) = (nil, hour)
            log.ask(request)
        case .kept: for _ in 0..<2 { log.edit(.used(1, per: nil), .newWindow); log.wait(second) }
        case .erasedAt: for action in [.credit(5), .erase] as [KeyRequest.Action] { log.edit(action) }
        case .resets: for tokens: Int64 in [5, 0] { log.edit(.used(tokens, per: nil)) }
        case .splits: log.edit(.used(5, per: nil), .plan("trial"))
        case .awaitsNotice:
            log.edit(.used(497, per: nil))
            log.take(1, want: 5)
        }
    }

    private func has(_ part: Account.Part) -> Bool {
        let account: Account = log.ledger.table.account(of: [107], rule: "api")
        return switch part {
        case .name: account.name != nil
        case .plan: account.plan != nil
        case .planEnd: account.planEnd != nil
        case .terms: account.terms != nil
        case .zone: account.zone != nil
        case .block: account.block != nil
        case .bucket: account.bucket?.used ?? 0 > 0
        case .loans: account.loans != nil
        case .waitingCalls: account.waitingCalls != nil
        case .kept: account.kept != nil
        case .erasedAt: account.erasedAt != nil
        case .resets: account.resets != nil
        case .splits: account.splits != nil
        case .awaitsNotice: account.awaitsNotice
        }
    }

    @Test(arguments: Account.Part.allCases) func eachPartIsSavedAndOutlivesASnapshot(part: Account.Part) throws {
        #expect(!has(part))
        try give(part)
        try log.ledger.restart()
        #expect(has(part))
    }

    @Test(arguments: Account.Part.allCases) func noPrecedentOverlooksIt(part: Account.Part) throws {
        for key in ["other", "k"] { log.ask(log.permit(1, key: key)) }
        try give(part)
        // Only one of the two replicas has precedents, since the other begins each batch from a snapshot.
        #expect(log.take(1).admitted == (part == .block ? 0 : 1))
    }
}
