import MillraceAccounts
import MillraceBasics
import MillraceJudge
import MillraceLimiterCore
import Testing

@testable import MillraceClusterState

/// What a change of rules would take from keys, and that the log lets no such change pass unless it is forced.
struct RuleLossTests {
    private static let day: Int64 = 86_400_000_000_000
    private static let month: Period = .calendar(.month)

    private static func rule(
        _ periods: [Period] = [month], plans: [String] = ["free", "pro"], keeps: Int? = nil, journal: Period? = nil,
        tokens: Int64 = 100, name: String = "r"
    ) throws -> Rule {
        try Rule(name: name, limit: .unlimited)
            .with(quotas: periods.map { try Quota(tokens: tokens, per: $0) }, plans: plans.map { try Plan(name: $0) })
            .keeping(Bookkeeping(keepWindows: keeps).journaling(journal))
    }

    private final class Log {
        var state = ReplicatedState()
        let name: String
        private var wall: Int64 = 1_800_000_000_000_000_000

        init(_ rule: Rule, format: Format = .newest) {
            name = rule.name
            apply(.genesis(Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters())))
            apply(.upgrade(to: format))
            #expect(change(.put(rule), when: .ifHarmless(surveyed: 0)) == nil)
        }

        @discardableResult
        private func apply(_ command: Command) -> [Effect] {
            #expect((try? Command(decoding: command.encoded())) == command)
            return state.apply(command, at: state.applied + 1)
        }

        /// Returns the refusal.
        func change(_ change: RuleChange, when condition: RuleCondition) -> String? {
            let request = RequestID(incarnation: 1, number: state.applied)
            for case .done(_, let refusal) in apply(.rules([change], request, when: condition)) { return refusal }
            return "no answer"
        }

        private func operate(_ operations: [AccountOperation], passed: Int64 = 0) {
            wall += passed
            var batch = AccountBatch(
                proposer: NodeProcessID(node: NodeID(1), incarnation: 1), number: state.applied, after: state.applied,
                operations: operations)
            batch.clock = ClockReading(wall: wall, passed: passed)
            apply(.accounts(batch))
        }

        func act(_ actions: KeyRequest.Action..., on key: String = "ann") {
            let items: [KeyRequest.Item] = actions.map { KeyRequest.Item(key: Array(key.utf8), action: $0) }
            operate([.change(KeyRequest(rule: name, items: items), by: .unknown)])
        }

        func call(_ keys: [String], plan: String? = nil) {
            let rule: UInt64 = state.accounts.hash(ofRule: name)
            operate(
                keys.map { key in
                    var request = AccountRequest(
                        account: state.accounts.account(of: Array(key.utf8), rule: name).id,
                        limits: .rule(rule, plan: plan.map(PlanID.init(name:)) ?? .none), cost: 1, count: 1)
                    request.key = KeyBytes(Array(key.utf8))
                    return .request(request)
                })
        }

        func pass(days: Int) { for _ in 0..<days { operate([.readClock], passed: RuleLossTests.day) } }

        func survey(_ change: RuleChange) throws -> LossSurvey {
            var survey: LossSurvey = try state.survey(of: [change])
            while !survey.isDone { survey.advance(in: state.accounts) }
            return survey
        }

        func lost(by change: RuleChange) throws -> [RuleLoss.Kind] { try survey(change).losses.map(\.kind) }
    }

    @Test func aDeletionNamesAllThatKeysHave() throws {
        let log = Log(try Self.rule())
        #expect(try log.lost(by: .delete("r")) == [])
        log.call(["ann", "bob"])
        log.act(.plan("pro"), .until(.at(1_900_000_000_000_000_000), then: "free"))
        log.act(.credit(30), on: "cy")
        log.act(.startDay(5), on: "dee")
        let losses: [RuleLoss] = try log.survey(.delete("r")).losses
        #expect(
            losses.map(\.text) == [
                "r: the usage per month of 2 keys would leave the export",
                "r: the plan 'free' follows the planned end of 1 key", "r: the plan 'pro' is stored for 1 key",
                "r: the own terms of 1 key would be lost", "r: the credits of 1 key would be lost",
            ])
        #expect(losses.last?.examples == [Array("cy".utf8)])
    }

    @Test func customersKeepTheirNames() throws {
        let team: Rule = try Self.rule().keyed(by: .header("X-Team"))
        let log = Log(team)
        log.call(["address:192.0.2.7", "sha256:" + String(repeating: "a", count: 32)])
        #expect(try log.lost(by: .put(team.withSecretKeys)) == [])
        log.call(["ann"])
        log.act(.plan("pro"), on: "bob")
        let survey: LossSurvey = try log.survey(.put(team.withSecretKeys))
        #expect(survey.seeksRenamings && survey.losses.map(\.kind) == [.names] && survey.losses[0].keys == 2)
        #expect(try log.lost(by: .put(team.keyed(by: .header("X-Org")))) == [])
        #expect(try log.lost(by: .put(team.keyed(by: .header("Authorization")))) == [.scheme])
        // Nodes of the last release apply this entry, so all must.
        #expect(log.change(.put(team.withSecretKeys), when: .ifHarmless(surveyed: 0)) == nil)
    }

    @Test func aGrantCountsBeforeItIsSpent() throws {
        let log = Log(try Self.rule())
        log.act(.grant(5_000))
        #expect(try log.lost(by: .put(Self.rule([.duration(30 * Self.day)]))) == [.usage(Self.month)])
    }

    @Test func noUsageHoldsUpARuleThatBillsNobody() throws {
        let (daily, hourly): (Period, Period) = (.calendar(.day), .calendar(.hour))
        let (free, billed) = (Log(try Self.rule([daily], keeps: 0)), Log(try Self.rule([daily])))
        for log in [free, billed] {
            log.call(["ann"])
            #expect(try log.lost(by: .put(Self.rule([hourly], keeps: 0))) == [])
            log.pass(days: 1)
            log.call(["ann"])
        }
        #expect(try free.lost(by: .put(Self.rule([hourly]))) == [] && free.lost(by: .delete("r")) == [])
        #expect(try billed.lost(by: .put(Self.rule([hourly]))) == [.usage(daily)])
        #expect(try billed.lost(by: .put(Self.rule([hourly], keeps: 0))) == [.olderUsage(daily)])
        free.act(.plan("pro"))
        #expect(try free.lost(by: .delete("r")) == [.plan("pro")])
    }

    @Test func onlyWhatIsTakenAwayCounts() throws {
        let log = Log(try Self.rule())
        log.call(["ann"])
        log.act(.plan("pro"), .credit(5), .quotas([try Quota(tokens: 7, per: Self.month)]))
        for harmless in try [
            Self.rule(tokens: 1), Self.rule(plans: ["pro"]), Self.rule([Self.month, .calendar(.day)]),
            Self.rule([.calendar(.month, startDay: 9)]), Self.rule(keeps: 1), Self.rule(journal: Self.month),
        ] { #expect(try log.lost(by: .put(harmless)) == []) }
        #expect(try log.lost(by: .put(Self.rule(plans: ["free", "plus"]))) == [.plan("pro")])
        #expect(
            try log.lost(by: .put(Self.rule([.duration(30 * Self.day)]))) == [
                .usage(Self.month), .ownQuota(Self.month),
            ])
    }

    @Test func pastUsageCountsForAsLongAsItIsInTheExport() throws {
        let log = Log(try Self.rule([.calendar(.day)], keeps: 10))
        log.call(["ann"])
        log.pass(days: 5)
        #expect(try log.lost(by: .put(Self.rule([.calendar(.day)], keeps: 6))) == [])
        #expect(try log.lost(by: .put(Self.rule([.calendar(.day)], keeps: 3))) == [.olderUsage(.calendar(.day))])
        #expect(try log.lost(by: .delete("r")) == [.usage(.calendar(.day))])
        log.pass(days: 7)
        #expect(try log.lost(by: .delete("r")) == [])
    }

    @Test func usageThatIsNoBillMayGo() throws {
        let (hour, address): (Period, String) = (.calendar(.hour), "203.0.113.7")
        for (rule, key, isBill) in try [
            (Self.rule([hour]), "ann", false), (Self.rule([hour], keeps: 48), "ann", true),
            (Self.rule([hour], journal: hour), "ann", true), (Self.rule(), address, false),
            (Self.rule(keeps: 3), address, true), (Self.rule(name: "envoy.web.user"), "ann", false),
            (Self.rule([.sliding(30 * Self.day)]), "ann", false),
        ] {
            let log = Log(rule)
            log.call([key])
            #expect(try log.lost(by: .delete(rule.name)).isEmpty != isBill, "\(rule), \(key)")
        }
    }

    @Test func aPlanThatCallsNameIsMissedWhileTheirWindowIsOpen() throws {
        let renaming: RuleChange = .put(try Self.rule(plans: ["free", "team"]))
        let log = Log(try Self.rule())
        log.call(["ann", "203.0.113.7"], plan: "pro")
        log.call(["bob"], plan: "free")
        #expect(try log.lost(by: renaming) == [.namedPlan("pro")])
        #expect(try log.lost(by: .put(Self.rule(plans: ["free", "pro", "team"]))) == [])
        log.call(["ann"], plan: "free")
        #expect(try log.lost(by: renaming) == [.namedPlan("pro")])
        log.pass(days: 31)
        #expect(try log.lost(by: renaming) == [])
    }

    @Test(arguments: [(Format.rows, nil), (.audit, RuleCondition.needsSurvey)])
    func aCallThatNamesAPlanEndsTheWatchOfItsRemoval(format: Format, refusal: String?) throws {
        let renaming: RuleChange = .put(try Self.rule(plans: ["free", "team"]))
        let log = Log(try Self.rule(), format: format)
        #expect(log.change(renaming, when: .ifHarmless(surveyed: 0)) == RuleCondition.needsSurvey)
        let surveyed: LogIndex = log.state.applied
        log.call(["ann"], plan: "pro")
        #expect(log.change(renaming, when: .ifHarmless(surveyed: surveyed)) == refusal)
    }

    @Test func aMeterCannotHaveANameOfEnvoysDomains() throws {
        func refusal(_ rule: Rule, replacing old: Rule? = nil) -> String? {
            IneffectiveRules.refusal(of: [.put(rule)], to: old.map { [VersionedRule(rule: $0, version: 1)] } ?? [])
        }
        let edge: Rule = try Self.rule(name: "envoy.edge")
        let rate = try Rule(name: edge.name, limit: Limit(tokens: 1, per: Self.day, burst: 1))
        #expect(refusal(edge)?.contains("choose another name") == true && refusal(edge, replacing: rate) != nil)
        #expect(try refusal(Self.rule(name: "envoy.edge.api")) != nil)
        for fine in try [
            rate, edge.lending(), Self.rule(journal: Self.month, name: edge.name), Self.rule(name: "envoy"),
        ] {
            #expect(refusal(fine) == nil, "\(fine)")
        }
        // A domain has made it, or an earlier release has stored it.
        #expect(try refusal(Self.rule(tokens: 5, name: edge.name), replacing: edge) == nil)
    }

    @Test func aLostJournalNeedsNoKeys() throws {
        let periods: [Period] = [Self.month, .calendar(.day)]
        let log = Log(try Self.rule(periods, journal: Self.month))
        for journal in [nil, Period.calendar(.day)] {
            #expect(try log.lost(by: .put(Self.rule(periods, journal: journal))) == [.journal(Self.month)])
        }
    }

    @Test func aRollbackIsAChangeLikeAnyOther() throws {
        let log = Log(try Self.rule(plans: []))
        let back: RuleChange = .rollBack(to: log.state.applied, prefix: "")
        #expect(log.change(.put(try Self.rule()), when: .ifHarmless(surveyed: 0)) == nil)
        log.act(.plan("pro"))
        #expect(try log.lost(by: back) == [.plan("pro")])
        #expect(log.change(back, when: .ifHarmless(surveyed: 0)) == RuleCondition.needsSurvey)
        #expect(log.change(back, when: .always) == nil)
    }

    @Test func aSurveyTakesShortSteps() throws {
        let log = Log(try Self.rule())
        log.call((0..<1_500).map { "key\($0)" })
        var (survey, steps): (LossSurvey, Int) = (try log.state.survey(of: [.delete("r")]), 0)
        while !survey.isDone {
            survey.advance(in: log.state.accounts)
            steps += 1
        }
        #expect(steps == 2 && survey.losses.map(\.keys) == [1_500] && survey.losses[0].examples.count == 3)
    }

    enum Event: CaseIterable { case nothing, visitor, call, plan, credits, otherChange, longPause }

    @Test(arguments: Event.allCases, [false, true])
    func nothingSlipsInBetweenTheSurveyAndTheChange(event: Event, restarts: Bool) throws {
        let log = Log(try Self.rule())
        log.act(.show)
        #expect(log.change(.delete("r"), when: .ifHarmless(surveyed: 0)) == RuleCondition.needsSurvey)
        let survey: LossSurvey = try log.survey(.delete("r"))
        #expect(survey.losses.isEmpty)
        if restarts { log.state = try ReplicatedState(snapshot: log.state.snapshot()) }
        switch event {
        case .nothing: break
        case .visitor: log.call(["203.0.113.7"])
        case .call: log.call(["ann"])
        case .plan: log.act(.plan("pro"))
        case .credits: log.act(.credit(1))
        case .otherChange: #expect(log.change(.put(try Self.rule(tokens: 5)), when: .always) == nil)
        case .longPause: log.pass(days: 1)
        }
        let passes: Bool = event == .nothing || event == .visitor
        // The first refusal begins a new watch, which the old survey must not use.
        for _ in 0..<(passes ? 1 : 2) {
            let refusal: String? = log.change(.delete("r"), when: .ifHarmless(surveyed: survey.start))
            #expect(refusal == (passes ? nil : RuleCondition.needsSurvey))
        }
        let isDeleted: Bool = log.state.rules.isEmpty
        #expect(isDeleted == passes)
    }

    @Test func aBusyRuleCanLoseAPlanThatNobodyHas() throws {
        let log = Log(try Self.rule())
        let change: RuleChange = .put(try Self.rule(plans: ["pro"]))
        #expect(log.change(change, when: .ifHarmless(surveyed: 0)) == RuleCondition.needsSurvey)
        let survey: LossSurvey = try log.survey(change)
        log.call(["ann"])
        log.act(.plan("pro"), .credit(5))
        #expect(log.change(change, when: .ifHarmless(surveyed: survey.start)) == nil)
    }
}
