import MillraceAccounts
public import MillraceAdminAPI
import MillraceBasics
import MillraceClusterState
public import MillraceDescriptors
public import MillraceHTTPFrontend
import MillraceHolders
public import MillraceLimiterCore
import MillraceNodeRuntime
public import MillraceObservations
import MillraceOwners
import MillracePeerTransport
public import MillraceRuleFiles
public import MillraceSlots
import Raft
import WriteAheadLog

/// The HTTP front end's access to the node, except for decisions.
extension Node: NodeControl {
    public var isReady: Readiness { answerHealthCheck().map { .notReady($0) } ?? .ready }

    public func submit(_ request: SlotRequest, reply: @escaping @Sendable (SlotAnswer) -> Void) {
        driver.submit(request, reply: reply)
    }

    public func withdraw(_ slot: SlotID) { driver.withdraw(slot) }

    public func submit(_ request: KeyRequest, by author: String, reply: @escaping @Sendable (KeyAnswer) -> Void) {
        driver.submit(request, by: author, reply: reply)
    }

    public func traces(of keys: [(rule: String, key: [UInt8])]) async -> KeyFindings {
        guard let directory = path.directory else { return KeyFindings(unknown: keys.count) }
        var all = KeyFindings(traces: [], isComplete: true)
        for start in stride(from: 0, to: keys.count, by: RefusalMessage.maximumKeys) {
            let part: [KeyIdentities] = keys[start...].prefix(RefusalMessage.maximumKeys).map {
                directory.identities(of: $0.key, inRule: $0.rule)
            }
            let found: KeyFindings = await driver.traces(of: part) ?? KeyFindings(unknown: part.count)
            all.traces += found.traces
            all.isComplete = all.isComplete && found.isComplete
        }
        return all
    }

    public func slotUse(of key: [UInt8], inRule rule: String) async -> SlotUse? {
        guard let directory = path.directory, let concurrency = directory.concurrency(ofRule: rule),
            case let pool = directory.identities(of: key, inRule: rule).slots,
            var use = try? await driver.withRuntime({ runtime, _ in runtime.slotUse(of: pool) })
        else { return nil }
        // These names are known even if the node at which they have asked is gone.
        for name in [""] + concurrency.weights.map(\.client) {
            let id: UInt64 = directory.hash(of: name)
            if let at = use.parties.firstIndex(where: { $0.id == id }) { use.parties[at].name = name }
        }
        return use
    }

    public func keyChanges() async -> [PastKeyChange] { await driver.keyChanges() }

    public func notices(
        from start: ReaderStart, top: Int, ofRules isWanted: @escaping @Sendable (String) -> Bool
    )
        async -> NoticePage?
    {
        try? await driver.withRuntime { runtime, _ in
            switch start {
            case .oldest: runtime.notices(after: nil, top: top, ofRules: isWanted)
            case .now: runtime.endOfNotices.map(NoticePage.init(next:))
            case .after(let cursor):
                runtime.notices(after: cursor, top: top, ofRules: isWanted)
            }
        }
    }

    public func journal(from start: ReaderStart, top: Int, for reader: String) async -> JournalAnswer {
        let answer: JournalAnswer? = try? await driver.withRuntime { runtime, _ in
            switch start {
            case .oldest: runtime.journal(after: nil, top: top, for: reader)
            case .now: runtime.journal(after: runtime.endOfJournal, top: top)
            case .after(let cursor): runtime.journal(after: cursor, top: top)
            }
        }
        return answer ?? .unavailable(.timeout)
    }

    public func changeJournal(_ change: JournalChange) async -> JournalAnswer { await driver.changeJournal(change) }

    public func journalFigures() async -> JournalFigures? {
        try? await driver.withRuntime { runtime, _ in runtime.journalFigures }
    }

    public func acknowledgeJournal(through cursor: JournalPage.Cursor, by reader: String) async -> JournalAnswer {
        await driver.acknowledgeJournal(through: cursor, by: reader)
    }

    public func keyCount(onPlan plan: String, ofRule rule: String) async -> Int? {
        try? await driver.withRuntime { runtime, _ in runtime.keyCount(onPlan: plan, ofRule: rule) }
    }

    public func plannedEnds(ofRule rule: String) async -> [String?: Int]? {
        try? await driver.withRuntime { runtime, _ in runtime.plannedEnds(ofRule: rule) }
    }

    public func clusterStatus() async -> ClusterStatus {
        guard
            let (view, offset, leap, accounts, journal) = try? await driver.withRuntime({ runtime, _ in
                (
                    runtime.view, runtime.clockOffset, runtime.retentionLag, runtime.accountFigures,
                    runtime.journalFigures
                )
            }),
            let (connected, history, now) = try? await driver.withObserver({ ($1.connectedPeers, $0.history, $2) })
        else { return stoppedStatus }
        var status = ClusterStatus(
            node: Int(options.node), incarnation: incarnation, version: Node.version, health: notReadyReason ?? "ok")
        status.leader = view.raft.leader.map { Int($0.rawValue) }
        status.term = view.raft.term
        status.idsKeptForMinutes = accounts.idsKeptFor.map { $0 / 60_000_000_000 }
        status.idsNearlyFull = accounts.areIdsNearlyFull ? true : nil
        status.logFormat = view.cluster == nil ? nil : Int(view.format.rawValue)
        status.comparison = driver.comparison.map { found in
            ClusterStatus.Comparison(
                entry: found.entry, equal: found.equal.map { Int($0.rawValue) },
                different: found.different.map { Int($0.rawValue) })
        }
        if journal.isInUse || journal.waiting > 0 { status.journal = JournalStatus(journal) }
        var abstaining: [Int] = []
        for member in memberList(view, connected: Set(connected)).members {
            let id = NodeID(UInt32(member.id))
            var shown = ClusterStatus.Member(
                id: member.id, address: member.address, role: role(of: id, in: view.raft),
                reachable: member.reachable == true)
            (shown.version, shown.state) = (member.version, member.state)
            let summary: NodeSummary? = shown.reachable ? history.summary(of: id, now: now) : nil
            shown.problem = id == view.raft.id ? notReadyReason : summary?.problem
            // Readers of events get the whole status whenever a figure changes.
            shown.keyBudgetUsed = summary.map { (100 * min(1, $0.keyBudgetUsed)).rounded() / 100 }
            shown.diskNearlyFull = driver.isDiskNearlyFull(at: id) ? true : nil
            shown.refusesNewKeys = summary?.refusesNewKeys
            if summary?.votes == false, !view.membership.isUnknown { abstaining.append(member.id) }
            status.members.append(shown)
        }
        let groups: [[Int]] = [view.membership.voters, view.membership.outgoing].map { $0.map { Int($0.id.rawValue) } }
        let reachable: [NodeID] = status.members.filter(\.reachable).map { NodeID(UInt32($0.id)) }
        status.condition = ClusterCondition(
            of: status, voters: view.membership.isUnknown ? [status.members.map(\.id)] : groups.filter { !$0.isEmpty },
            abstaining: abstaining, clockOffsetMs: offset / 1_000_000, clockLeapMs: leap / 1_000_000,
            overloads: driver.overloadProblems(at: reachable))
        // They leave the state as it is: a client's mistake must not stop a rollout that waits for health.
        status.condition?.problems += driver.rulesFileNotices(at: reachable) + driver.unsupportedNotices(at: reachable)
        status.ranges = view.ranges.map {
            ClusterStatus.Range(id: $0.range.index, owner: $0.owner.map { Int($0.rawValue) }, epoch: $0.epoch)
        }
        status.commitIndex = view.raft.commitIndex
        status.clusterTimeMs = view.newestStamp.ns / 1_000_000
        return status
    }

    private func role(of id: NodeID, in raft: Status) -> String {
        if id == raft.leader { return "leader" }
        guard id == raft.id else { return raft.leader == nil ? "unknown" : "follower" }
        switch raft.role {
        case .follower: return "follower"
        case .preCandidate, .candidate: return "candidate"
        case .leader: return "leader"
        }
    }

    /// The status of a node that is stopping.
    private var stoppedStatus: ClusterStatus {
        ClusterStatus(
            node: Int(options.node), incarnation: incarnation, version: Node.version, health: "stopping")
    }

    /// The node that owns the range of a `CL.THROTTLE` key with this limit, as far as this node knows.
    package func owner(ofKey key: String, limit: Limit) async -> UInt32? {
        let bytes = Array(key.utf8)
        guard let range = path.directory?.bucket(limit: limit, key: bytes.span.bytes).range else { return nil }
        return try? await driver.withRuntime { runtime, _ in runtime.view.ranges[range.index].owner?.rawValue }
    }

    public func rules() async -> [VersionedRule] { path.directory?.rules ?? [] }

    public func rulesInLog() async -> [String: String] {
        let names: [String] = await rules().map(\.rule.name)
        let causes = try? await driver.withRuntime { runtime, _ in names.map { runtime.home(ofRule: $0) } }
        var reasons: [String: String] = [:]
        for (name, cause) in zip(names, causes ?? []) { reasons[name] = cause?.text }
        return reasons
    }

    public func catchUp() async -> Bool {
        guard driver.readiness == nil else { return false }
        if case .applied = await driver.read() { return true }
        return false
    }

    var ruleChanger: RuleChanger { RuleChanger(driver: driver) }

    public func apply(_ rules: [Rule], by author: String, force: Bool = false) async throws(ControlError) -> UInt64 {
        try await ruleChanger.change(rules.map { .put($0) }, by: author, force: force)
    }

    public func rollBack(to version: UInt64, prefix: String, by author: String, force: Bool) async throws(ControlError)
        -> UInt64
    {
        try await ruleChanger.change([.rollBack(to: version, prefix: prefix)], by: author, force: force)
    }

    public func ruleChanges() async -> [PastRuleChange] {
        (try? await driver.withRuntime { runtime, _ in runtime.ruleChanges }) ?? []
    }

    public func ruleMoves() async -> [PastRuleMove] {
        (try? await driver.withRuntime { runtime, _ in runtime.ruleMoves }) ?? []
    }

    public func delete(rule name: String, by author: String, force: Bool) async throws(ControlError) -> Bool {
        // The log accepts only valid names.
        guard Rule.isName(name) else { return false }
        do { _ = try await ruleChanger.change([.delete(name)], by: author, force: force) } catch {
            // Only the log knows whether the rule exists, because this node's own list may be out of date.
            if error.code == .refused, error.message.hasPrefix("there is no rule") { return false }
            throw error
        }
        return true
    }

    public func apply(parts: [RuleFile.Contents], deleting: Leftovers, by author: String, force: Bool)
        async throws(ControlError) -> UInt64
    {
        try await renewZones(by: author)
        return try await ruleChanger.change(deleting.changes + changes(applying: parts), by: author, force: force)
    }

    public func losses(applying parts: [RuleFile.Contents], deleting: Leftovers) async throws(ControlError)
        -> [RuleLoss]
    {
        try await ruleChanger.losses(of: deleting.changes + changes(applying: parts))
    }

    /// Gives the keys' own time zones the offsets of this node's table, which the rules' zones get too.
    private func renewZones(by author: String) async throws(ControlError) {
        let stored: [TimeZoneRules] = (try? await driver.withRuntime { runtime, _ in runtime.renewableZones }) ?? []
        guard !stored.isEmpty else { return }
        let changed: [TimeZoneRules]? = await blocking {
            stored.compactMap { old in TimeZoneRules.named(old.name).flatMap { $0 == old ? nil : $0 } }
        }
        var rest: ArraySlice<TimeZoneRules> = (changed ?? [])[...]
        while !rest.isEmpty {
            let zones: [TimeZoneRules] = Array(rest.prefix(RuleChange.maximumZones))
            _ = try await ruleChanger.change([.renewZones(zones)], by: author, force: true)
            rest = rest.dropFirst(RuleChange.maximumZones)
        }
    }

    public func domains() async -> [Domain] { (try? await driver.withRuntime { runtime, _ in runtime.domains }) ?? [] }

    public func domainChanges() async -> [PastDomainChange] {
        (try? await driver.withRuntime { runtime, _ in runtime.domainChanges }) ?? []
    }

    public func delete(domain name: String, by author: String, force: Bool) async throws(ControlError) -> Bool {
        // The log accepts only such names.
        guard name.utf8.count <= Domain.maximumNameBytes else { return false }
        do { _ = try await ruleChanger.change([.deleteDomain(name)], by: author, force: force) } catch {
            if error.code == .refused, error.message.hasPrefix("there is no domain") { return false }
            throw error
        }
        return true
    }

    public func hotKeys(rule: String?, top: Int) async -> [HotKey] {
        (try? await driver.withRuntime { runtime, now in runtime.hotKeys(top, rule: rule, now: now) }) ?? []
    }

    public func observe(following key: FollowedKey?) async -> [NodeObservation] {
        (try? await driver.observe(following: key)) ?? []
    }

    public func trafficHistory() async -> [ClusterHistory.Sample] {
        guard let (history, now) = try? await driver.withObserver({ ($0.history, $2) }) else { return [] }
        return history.samples(now: now)
    }

    public func record(_ request: RecordingRequest) async -> [RecordingRegistry.Part] {
        (try? await driver.record(request)) ?? []
    }
}
