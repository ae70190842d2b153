import FrontendTestSupport
import MillraceAdminAPI
import MillraceBasics
import MillraceClusterState
import MillraceDescriptors
import MillraceHTTPFrontend
import MillraceLimiterCore
import MillraceObservations
import MillraceRuleFiles
import MillraceSlots
import Synchronization

/// Gives scripted answers to an operator's questions. Rules, slots and the journal are a real runtime's.
final class ScriptedControl: NodeControl {
    struct State {
        var readiness = Readiness.ready
        var rules: [VersionedRule] = []
        var index: UInt64 = 10
        var failure: ControlError?
        /// What each change of rules would lose.
        var losses: [RuleLoss] = []
        var changes: [PastRuleChange] = []
        /// Calls of ``rollBack(to:prefix:by:force:)``.
        var rollbacks: [String] = []
        /// The members with their addresses. Changes are complete at once.
        var members: [NodeID: Address] = [NodeID(1): Address(host: "10.0.0.1", port: 7101)]
        /// The number of seconds in the traffic's history.
        var samples: Int = 2
        /// The domains by their names.
        var domains: [String: Domain] = [:]
        var domainChanges: [PastDomainChange] = []
        var keyRequests: [(request: KeyRequest, author: String)] = []
        var keyAnswer: KeyAnswer = .done(KeyState(limits: []))
        var keyChanges: [PastKeyChange] = []
        /// If there are any, they answer lists in place of ``keyAnswer``.
        var keys: [KeyPage.Entry] = []
        var notices: [Notice] = []
        /// How many of them count as dropped.
        var droppedNotices: Int = 0
        var backups: Int = 0
        var backupPadding: Int = 0
        var looksForNotices: Int = 0
        var looksForLines: Int = 0
    }

    let state = Mutex(State())
    let slots: TestSlots
    private let runtime: TestRuntime

    init(_ runtime: TestRuntime) {
        self.runtime = runtime
        slots = TestSlots(of: runtime)
    }

    private func refuseLosses(unless force: Bool) throws(ControlError) {
        if case let losses = state.withLock({ $0.losses }), !losses.isEmpty, !force {
            throw ControlError(losing: losses)
        }
    }

    func losses(applying parts: [RuleFile.Contents], deleting: Leftovers) async -> [RuleLoss] {
        state.withLock { $0.losses }
    }

    private func publish(_ changes: [RuleChange]) throws(ControlError) {
        if let failure = state.withLock({ $0.failure }) { throw failure }
        do { try runtime.change(changes) } catch { throw ControlError(.refused, "\(error)") }
    }

    var isReady: Readiness { state.withLock { $0.readiness } }

    func clusterStatus() async -> ClusterStatus {
        var status = ClusterStatus(node: 1, incarnation: 2, version: "0.1.0", health: "no leader \"yet\"")
        status.term = 5
        status.members = [.init(id: 1, address: "127.0.0.1:7101", role: "follower", reachable: true)]
        status.ranges = [.init(id: 0, owner: 1, epoch: 3), .init(id: 1, owner: nil, epoch: 4)]
        status.commitIndex = 17
        status.clusterTimeMs = 42
        return status
    }

    func members() async -> MemberList {
        let members = state.withLock { $0.members }
        return MemberList(
            members: members.keys.sorted().map {
                .init(id: Int($0.rawValue), address: "\(members[$0]!)", state: .joining, behind: 7)
            }, leader: nil)
    }

    func changeMembers(add: [NodeID: Address], remove: [NodeID]) async throws(ControlError) {
        let failure: ControlError? = state.withLock { state in
            if let failure = state.failure { return failure }
            state.members.merge(add) { $1 }
            for node in remove { state.members[node] = nil }
            return nil
        }
        if let failure { throw failure }
    }

    func transferLeadership(to target: NodeID?) async throws(ControlError) -> NodeID { target ?? NodeID(3) }

    func clock() async throws(ControlError) -> ClockStatus {
        ClockStatus(timeMs: 9, offsetMs: 2, node: 1, nodeWallTimeMs: 7)
    }

    func syncClock() async throws(ControlError) -> ClockStatus { try await clock() }

    func skipClock(toward time: Int64) async throws(ControlError) -> ClockStatus { try await clock() }

    func backup() async throws(ControlError) -> [[UInt8]] {
        if let failure = state.withLock({ $0.failure }) { throw failure }
        return state.withLock { state in
            state.backups += 1
            return [Array("a backup".utf8), Array(repeating: 0x61, count: state.backupPadding)]
        }
    }

    func purgeLog() async throws(ControlError) -> [NodeID] {
        if let failure = state.withLock({ $0.failure }) { throw failure }
        return state.withLock { $0.members.keys.sorted() }
    }

    func rules() async -> [VersionedRule] { state.withLock { $0.rules } }

    func rulesInLog() async -> [String: String] {
        await rules().reduce(into: [:]) { $0[$1.rule.name] = runtime.home(ofRule: $1.rule.name) }
    }

    func catchUp() async -> Bool { isReady == .ready }

    func ruleMoves() async -> [PastRuleMove] { [] }

    func ruleChanges() async -> [PastRuleChange] { state.withLock { $0.changes } }

    func rollBack(to version: UInt64, prefix: String, by author: String, force: Bool = false) async throws(ControlError)
        -> UInt64
    {
        try refuseLosses(unless: force)
        let result: Result<UInt64, ControlError> = state.withLock { state in
            if let failure = state.failure { return .failure(failure) }
            state.rollbacks.append("\(version) '\(prefix)' by '\(author)'")
            state.index += 1
            return .success(state.index)
        }
        return try result.get()
    }

    func apply(_ rules: [Rule], by author: String, force: Bool = false) async throws(ControlError) -> UInt64 {
        try refuseLosses(unless: force)
        try publish(rules.map { .put($0) })
        return note(rules, by: author)
    }

    private func note(_ rules: [Rule], by author: String) -> UInt64 {
        state.withLock { state in
            state.index += 1
            for rule in rules {
                state.changes.insert(
                    PastRuleChange(
                        version: state.index, name: rule.name,
                        origin: ChangeOrigin(author: author, wallTimeMs: 1_700_000_000_000),
                        before: state.rules.first { $0.rule.name == rule.name }?.rule, after: rule), at: 0)
                state.rules.removeAll { $0.rule.name == rule.name }
                state.rules.append(VersionedRule(rule: rule, version: state.index))
            }
            return state.index
        }
    }

    func delete(rule name: String, by author: String, force: Bool = false) async throws(ControlError) -> Bool {
        try refuseLosses(unless: force)
        let isThere: Bool = state.withLock { $0.rules.contains { $0.rule.name == name } }
        try publish(isThere ? [.delete(name)] : [])
        state.withLock { $0.rules.removeAll { $0.rule.name == name } }
        return isThere
    }

    func apply(parts: [RuleFile.Contents], deleting: Leftovers, by author: String, force: Bool = false)
        async throws(ControlError) -> UInt64
    {
        try refuseLosses(unless: force)
        try publish(
            deleting.rules.map { .delete($0) } + deleting.domains.map { .deleteDomain($0) }
                + parts.flatMap { part -> [RuleChange] in
                    guard case .domain(let domain, let rules) = part else { return part.rules.map { .put($0) } }
                    return [.putDomain(domain, rules: rules)]
                })
        state.withLock { state in
            for case .domain(let domain, _) in parts {
                let change = PastDomainChange(
                    version: state.index + 1, origin: ChangeOrigin(author: author, wallTimeMs: 1_700_000_000_000),
                    before: state.domains.updateValue(domain, forKey: domain.name), after: domain)
                state.domainChanges.insert(change, at: 0)
            }
        }
        return note(parts.flatMap(\.rules), by: author)
    }

    func domains() async -> [Domain] { state.withLock { $0.domains.values.sorted { $0.name < $1.name } } }

    func domainChanges() async -> [PastDomainChange] { state.withLock { $0.domainChanges } }

    func delete(domain name: String, by author: String, force: Bool = false) async throws(ControlError) -> Bool {
        try refuseLosses(unless: force)
        return state.withLock { $0.domains.removeValue(forKey: name) != nil }
    }

    func hotKeys(rule: String?, top: Int) async -> [HotKey] {
        [
            HotKey(
                key: "user:\"1\"", rule: rule ?? "any", tokens: 3, limit: 5, holders: top,
                perSecond: (admitted: 1.5, refused: .infinity))
        ]
    }

    func submit(_ request: SlotRequest, reply: @escaping @Sendable (SlotAnswer) -> Void) {
        slots.submit(request, reply: reply)
    }

    func submit(_ request: KeyRequest, by author: String, reply: @escaping @Sendable (KeyAnswer) -> Void) {
        let answer: KeyAnswer = state.withLock { state in
            state.keyRequests.append((request, author))
            guard state.rules.contains(where: { $0.rule.name == request.rule }) else { return .noSuchRule }
            guard let query = request.query, !state.keys.isEmpty else { return state.keyAnswer }
            var page = KeyPage()
            let part: ArraySlice<KeyPage.Entry> = state.keys[Int(query.after?.last.low ?? 0)...].prefix(query.top)
            page.keys = Array(part)
            if part.endIndex < state.keys.count {
                page.next = KeyQuery.Cursor(after: BucketID(high: 0, low: UInt64(part.endIndex)))
            }
            return .listed(page)
        }
        reply(answer)
    }

    func notices(
        from start: ReaderStart, top: Int, ofRules isWanted: @escaping @Sendable (String) -> Bool
    ) async
        -> NoticePage?
    {
        func cursor(_ count: Int) -> Notice.Cursor { Notice.Cursor(cluster: 1, count: UInt64(count)) }
        return state.withLock { state in
            state.looksForNotices += 1
            let first: Int =
                switch start {
                case .oldest: state.droppedNotices
                case .now: state.notices.count
                case .after(let cursor): Int(cursor.count)
                }
            let places: [Int] = state.notices.indices.filter {
                $0 >= max(first, state.droppedNotices) && isWanted(state.notices[$0].rule)
            }
            var page = NoticePage(next: cursor(places.count > top ? places[top] : state.notices.count))
            page.notices = places.prefix(top).map {
                NoticePage.Entry(notice: state.notices[$0], cursor: cursor($0 + 1))
            }
            page.missed = first < state.droppedNotices
            return page
        }
    }

    func journal(from start: ReaderStart, top: Int, for reader: String) async -> JournalAnswer {
        state.withLock { $0.looksForLines += 1 }
        switch start {
        case .oldest: return runtime.journal(after: nil, top: top, for: reader)
        case .now: return runtime.journal(after: runtime.endOfJournal, top: top, for: reader)
        case .after(let cursor): return runtime.journal(after: cursor, top: top, for: reader)
        }
    }

    func acknowledgeJournal(through cursor: JournalPage.Cursor, by reader: String) async -> JournalAnswer {
        runtime.acknowledgeJournal(through: cursor, by: reader)
    }

    func changeJournal(_ change: JournalChange) async -> JournalAnswer { runtime.changeJournal(change) }
    func journalFigures() async -> JournalFigures? { runtime.journalFigures }

    func keyCount(onPlan plan: String, ofRule rule: String) async -> Int? { nil }
    func plannedEnds(ofRule rule: String) async -> [String?: Int]? { nil }

    func traces(of keys: [(rule: String, key: [UInt8])]) async -> KeyFindings { KeyFindings(unknown: keys.count) }
    func slotUse(of key: [UInt8], inRule rule: String) async -> SlotUse? { nil }

    func keyChanges() async -> [PastKeyChange] { state.withLock { $0.keyChanges } }

    func withdraw(_ slot: SlotID) { slots.withdraw(slot) }

    func observe(following key: FollowedKey?) async -> [NodeObservation] {
        var observation = NodeObservation(node: NodeID(1))
        observation.keys = await hotKeys(rule: "api", top: 2).map { key in
            var key = key
            key.refusedPerSecond = 2
            return key
        }
        observation.followed =
            key.map {
                [
                    HotKey(
                        key: $0.key, rule: $0.rule, tokens: 4, limit: 5, holders: 1,
                        perSecond: (admitted: 1, refused: 0))
                ]
            } ?? []
        return [observation]
    }

    func trafficHistory() async -> [ClusterHistory.Sample] {
        var traffic = TrafficTotals()
        (traffic.allowed, traffic.limited, traffic.unavailable) = (1.26, 2, .infinity)
        return (1...state.withLock { $0.samples }).map {
            ClusterHistory.Sample(number: $0, age: 5_000_000, nodes: $0, traffic: traffic)
        }
    }

    func record(_ request: RecordingRequest) async -> [RecordingRegistry.Part] {
        [RecordingRegistry.Part(node: NodeID(2), batch: Array("\(request.sampled)".utf8))]
    }

    func metricsText() async -> String { "# HELP millrace_up Whether the node runs.\nmillrace_up 1\n" }
}
