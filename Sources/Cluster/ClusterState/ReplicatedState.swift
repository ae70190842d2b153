public import MillraceAccounts
public import MillraceBasics
public import MillraceDescriptors
public import MillraceLimiterCore
public import MillraceSlots

/// A change that an entry made, for the parts that must react to it.
public enum Effect: Equatable, Sendable {
    /// The cluster exists from now on.
    case formed
    case rulesChanged
    /// Calls have moved these rules to the log, by their hashes.
    case moved([UInt64])
    /// Plans have ended by themselves under rules at the owners, as if by these requests.
    case plansEnded([KeyRequest])
    /// Keys were erased from trials, as if by these requests.
    case erasedFromTrials([KeyRequest])
    /// The members or their addresses have changed.
    case membersChanged
    /// A new format is in use from now on.
    case upgraded(Format)
    /// The range has a new tenure.
    case assigned(RangeID)
    /// A cover of the range's current epoch counted.
    case covered(RangeID)
    /// The range's stamp has moved on by the length of an outage.
    case stamped(RangeID)
    /// The range has no owner any more: it was given back, or an outage was measured before its first cover.
    case released(RangeID)
    /// A batch of operations on slots was applied, or a change of the rules that concerns them.
    case slots([SlotEvent], RequestID?)
    /// A batch of operations on accounts has counted, with the outcome of each.
    case accounts([AccountOutcome])
    /// The request was applied. If it was refused, the text says why.
    case done(RequestID, refusal: String?)
}

/// The replicated state machine: the rules, and what each owner may hand out. Every node applies the same entries in
/// the same order, and so has the same state. Nothing else changes it (docs/internals/log.md, "Entries").
public struct ReplicatedState: ~Copyable {
    /// The last entry applied.
    public internal(set) var applied: LogIndex = 0
    public internal(set) var genesis: Genesis?
    /// The format of the entries after ``applied``.
    public internal(set) var format = Format.fixedMembers
    public internal(set) var members = ClusterMembers()
    /// Sorted by name.
    public internal(set) var rules: [VersionedRule] = []
    var deletedRules = DeletedRules()
    var history = RuleHistory()
    var domainHistory = Domains()
    var restores = Restores()
    var watches = RiskWatches()
    var moveOrigins = MoveOrigins()
    var ranges: RangeMap<RangeState>
    public internal(set) var slots = SlotTable()
    package internal(set) var accounts = AccountTable()
    /// The budget for live keys. Owners take no new keys beyond it (docs/internals/owners.md, "Memory").
    public private(set) var maximumKeys = ClusterParameters().initialKeys
    /// The last entry before ``Format/keys``. Versions of rules up to here may have records of their own.
    var lastLegacyEntry = LogIndex.max
    /// The hashes of the rules with secret keys. It follows from ``rules``.
    private(set) var secretRules: Set<UInt64> = []
    private let inPlace = InPlace()

    public init() {
        let capacity = ClusterParameters().boundsPerRange
        ranges = RangeMap { _ in RangeState(capacity: capacity) }
        accounts.semantics = Semantics(logFormat: Format.calls.rawValue)
    }

    /// Whether the log has yet to switch to a format in which nodes serve. A new log does so with its first entries.
    public var awaitsSwitch: Bool { format < .oldestServed }

    /// The last changes of the rules, newest first.
    public var ruleChanges: [PastRuleChange] { history.changes(rules: rules) }

    /// The domains of Envoy's rate limit service, sorted by name.
    public var domains: [Domain] { domainHistory.current }

    /// The last changes of the domains, newest first.
    public var domainChanges: [PastDomainChange] { domainHistory.pastChanges }

    /// One page of a rule's keys, or of their usage.
    package func page(_ query: KeyQuery, ofRule name: String) -> KeyAnswer {
        let answer: KeyAnswer = accounts.page(query, ofRule: name)
        guard case .listed(var page) = answer, let at = rules.place(ofRule: name) else { return answer }
        let rule: Rule = rules[at].rule
        page.restored = restores.affecting(query, under: AccountPolicy(rule), at: accounts.clock.time)
        return .listed(page)
    }

    public var parameters: ClusterParameters { genesis?.parameters ?? ClusterParameters() }

    // MARK: What the log's state says about a range

    /// It returns an address, because a `_read` accessor allocates memory when another module calls it.
    package subscript(range: RangeID) -> RangeState {
        unsafeAddress { ranges.address(of: range) }
    }

    public func epoch(of range: RangeID) -> UInt64 { ranges[range].epoch }
    public func owner(of range: RangeID) -> NodeProcessID? { ranges[range].owner }
    public func floor(of range: RangeID) -> AxisTime { ranges[range].floor }
    public func stamp(of range: RangeID) -> AxisTime { ranges[range].stamp }
    public func horizon(of range: RangeID) -> AxisTime { ranges[range].horizon }
    /// The virtual time up to which a bucket may be, or may have been, handed out.
    public func bound(of id: BucketID, in range: RangeID) -> AxisTime { ranges[range].bounds.bound(id) }
    /// The parts of the release in flight that are in the log.
    package func releasedParts(of range: RangeID) -> [UInt32] { ranges[range].release?.received ?? [] }

    /// The floors of forgotten buckets, by tolerance class.
    public func boundFloors(of range: RangeID) -> [AxisTime] { ranges[range].bounds.floors }
    /// All bounds after `axis`, sorted by identity.
    public func bounds(of range: RangeID, after axis: AxisTime) -> [Bound] { ranges[range].bounds.all(after: axis) }
    public func boundCount(of range: RangeID) -> Int { ranges[range].bounds.count }

    /// Replaces the owner's note beside a key's bound. No other replica and no snapshot has it.
    package mutating func setNote(_ note: UInt64, of id: BucketID, in range: RangeID) {
        ranges[range].bounds.setNote(note, of: id)
    }

    /// Drops the notes of a range's earlier tenures.
    package mutating func beginNotes(in range: RangeID) { ranges[range].bounds.beginNotes(of: ranges[range].epoch) }

    /// How long a bound counts after the axis has reached it. The first format forgot bounds at once.
    private var margin: Int64 { format >= .members ? parameters.margin : 0 }

    /// The latest time up to which any owner may have handed out slack.
    var latestAxis: AxisTime {
        RangeID.all.reduce(AxisTime.never) { max($0, ranges[$1].stamp, ranges[$1].horizon) }
    }

    // MARK: Applying

    /// Applies the next entry. Entries must be committed, and must come in order, each once.
    ///
    /// With the `process` that has this replica, the answers to the calls of other processes may be left out.
    public mutating func apply(_ command: Command, at index: LogIndex, in process: NodeProcessID? = nil) -> [Effect] {
        precondition(index > applied, "entry \(index) after entry \(applied)")
        applied = index
        switch command {
        case .genesis(let genesis):
            guard self.genesis == nil else { return [] }  // two first leaders proposed; the first one counts
            self.genesis = genesis
            use(budget: genesis.parameters.initialKeys)
            let capacity = genesis.parameters.boundsPerRange
            ranges = RangeMap { _ in RangeState(capacity: capacity) }
            return [.formed]
        case .rules(let changes, let request, let origin, let condition):
            let (oldRules, oldDeleted): ([VersionedRule], DeletedRules) = (rules, deletedRules)
            let effects = apply(changes, request, by: origin, when: condition, at: index)
            guard effects.contains(.rulesChanged) else { return effects }
            followRules()
            let (secret, wereSecret): ([String], [String]) = (rules.withSecretKeys, oldRules.withSecretKeys)
            if secret != wereSecret { useFingerprints(inRules: Set(secret).subtracting(wereSecret)) }
            moveRules { oldRules.place(ofRule: $0) == nil && !oldDeleted.has($0) }
            accounts.noteChange(
                ofRules: rules.indices.filter { rules[$0].version == index }.map { rules[$0].rule.name })
            guard slots.count > 0 else { return effects }
            let events = slots.rulesChanged(at: index) { [rules] in rules.slots($0) }
            slots.makeOffers(of: events, proposedBy: request.incarnation)
            return effects + [.slots(events, nil)]
        case .rulesOfFormat3(let changes, let request):
            defer { followRules() }
            return apply(format3: changes, request, at: index)
        case .accounts(let proposed):
            guard format >= .keys else { return [] }
            let batch: AccountBatch = withoutCredentials(proposed)
            let watched: [RiskWatches.Touched] = watches.keys(of: batch, in: accounts)
            let outcomes: [AccountOutcome]? = accounts.apply(
                batch, at: index, drift: parameters.drift, isAnswered: process == nil || process == batch.proposer)
            takeOverKeys()
            restores.follow(accounts.clock.time)
            if !restores.all.isEmpty, outcomes != nil, format >= .audit { closeRestores(by: batch) }
            watches.review(watched, in: accounts)
            var effects: [Effect] = accounts.movedRules.isEmpty ? [] : [.moved(accounts.movedRules.takeAll())]
            if !accounts.endedPlans.isEmpty { effects.append(.plansEnded(accounts.endedPlans.takeAll())) }
            if !accounts.erasedKeys.isEmpty { effects += finishErasing(accounts.erasedKeys.takeAll()) }
            if let outcomes { effects.append(.accounts(outcomes)) }
            return effects
        case .assign(let assignments):
            let format = format
            return assignments.filter { ranges[$0.range].assign($0, index: index, format: format) }
                .map { .assigned($0.range) }
        case .covers(let covers, let request):
            let margin = margin
            var effects: [Effect] = []
            effects.reserveCapacity(covers.count + 1)
            for cover in covers { for bound in cover.bounds { ranges[cover.range].bounds.prefetch(bound.id) } }
            for cover in covers where ranges[cover.range].cover(cover, margin: margin) {
                effects.append(.covered(cover.range))
            }
            effects.append(.done(request, refusal: nil))
            return effects
        case .release(let chunk):
            return ranges[chunk.range].release(chunk, margin: margin) ? [.released(chunk.range)] : []
        case .members(let changes, let request):
            guard format >= .members else { return [.done(request, refusal: "the log has no members in its format")] }
            let before = members
            let refusal = members.apply(changes)
            return (members == before ? [] : [.membersChanged]) + [.done(request, refusal: refusal)]
        case .slots(let operations, let request):
            // A snapshot in an earlier format would not have them.
            guard format >= .slots else { return [] }
            var events: [SlotEvent] = []
            for operation in operations {
                let new = slots.apply(operation, at: index) { [rules] in rules.slots($0) }
                slots.makeOffers(of: new, proposedBy: request.incarnation)
                events += new
            }
            return [.slots(events, request)]
        case .upgrade(let format):
            guard format > self.format else { return [] }  // two leaders have proposed it
            use(format)
            return [.upgraded(format)] + (secretRules.isEmpty ? [] : [.rulesChanged])
        case .budget(let keys):
            if format >= .keys { use(budget: keys) }
            return []
        case .outage(let stamps, let node, let isCertain, let request):
            guard format >= .keys else { return [] }
            let members = members
            return stamps.flatMap { ranges[$0.range].measure($0, by: node, isCertain: isCertain, among: members) }
                + [.done(request, refusal: nil)]
        }
    }

    private mutating func closeRestores(by batch: AccountBatch) {
        for case .changeJournal(.closeRestore(let rule)) in batch.operations {
            restores.close(rule: rule, among: rules)
        }
    }

    /// Turns this copy of another cluster's state into that of a new cluster with one member.
    mutating func begin(cluster: UInt64, of member: ClusterMember) {
        use(.newest)
        accounts.leave(cluster: genesis?.cluster ?? 0)
        genesis?.cluster = cluster
        members = ClusterMembers([member])
        // Their callers hear nothing from the new cluster.
        slots = SlotTable()
        if accounts.clock.time > 0 { restores.add(backupAt: accounts.clock.time) }
    }

    /// Frees the stored plans of those of these rules that are not in force, and that no rollback can bring back.
    private mutating func forgetPlans(ofRules names: [String]) {
        let gone = Set(names.filter { rules.place(ofRule: $0) == nil })
        guard accounts.hasPlansOrTerms, !gone.isEmpty else { return }
        accounts.forgetPlans(ofRules: gone.subtracting(history.entries.lazy.map(\.name)))
    }

    mutating func followRules() {
        guard let genesis else { return }
        accounts.follow(rules, hash: KeyedHash(secret: (genesis.secretHigh, genesis.secretLow)))
        secretRules = Set(rules.withSecretKeys.map { accounts.hash(ofRule: $0) })
    }

    /// The journal's outbox gets an eighth of the memory for so many keys.
    mutating func use(budget keys: Int) {
        maximumKeys = keys
        accounts.journal.capacity = min(Journal.maximumBytes, keys * ClusterParameters.bytesPerKey / 8)
    }

    private mutating func use(_ format: Format) {
        if self.format < .keys, format >= .keys {
            lastLegacyEntry = applied
            for range in RangeID.all { ranges[range].beginMeasuring() }
        }
        let beginsRows: Bool = self.format < .rows && format >= .rows
        let beginsRates: Bool = self.format < .rates && format >= .rates
        self.format = format
        accounts.semantics = Semantics(logFormat: format.rawValue)
        accounts.notePeriods(
            of: history.entries.compactMap(\.before) + (deletedRules.entries.map(\.rule) + rules).map(\.rule))
        if beginsRows {
            followRules()
            useFingerprints(inRules: rulesWithCredentials)
        }
        if beginsRates {
            moveRules { _ in false }
            if !domains.isEmpty { accounts.homes.move(RuleHomes.ownLimits, for: .ownLimit, at: applied) }
        }
        let axis = latestAxis
        for i in rules.indices { rules[i].noteRefilling(after: axis) }
        deletedRules.noteRefilling(after: axis)
    }

    /// Skips an entry without a command, such as a new leader's empty one.
    public mutating func skip(to index: LogIndex) {
        precondition(index > applied, "entry \(index) after entry \(applied)")
        applied = index
    }

    private mutating func apply(
        _ changes: [RuleChange], _ request: RequestID, by origin: ChangeOrigin, when condition: RuleCondition,
        at index: LogIndex
    ) -> [Effect] {
        let next: ChangedRules
        do { next = try outcome(of: changes, by: origin, at: index) } catch {
            return [.done(request, refusal: error.reason)]
        }
        // A snapshot in an earlier format would not have the watches.
        if case .ifHarmless(let surveyed) = condition, format >= .rows,
            !watches.vouch(for: risks(of: next), surveyed: surveyed, at: index, in: accounts)
        {
            return [.done(request, refusal: RuleCondition.needsSurvey)]
        }
        for case .renewZones(let zones) in changes where format >= .ledger { accounts.renew(zones) }
        for case .attributeMove(let name) in changes where format >= .audit { attributeMove(of: name, to: origin) }
        let changed = !next.differences.isEmpty && next.rules != rules || next.domains.current != domainHistory.current
        let forgotten: [String] = history.add(next.differences, from: rules, to: next.rules, version: index, by: origin)
        (rules, deletedRules, domainHistory) = (next.rules, next.deleted, next.domains)
        if changed { forgetPlans(ofRules: forgotten) }
        watches.follow(rules)
        return (changed ? [.rulesChanged] : []) + [.done(request, refusal: nil)]
    }

    /// Begins to look for what these changes would take from keys. Throws if the next entry could not make them.
    package func survey(of changes: [RuleChange]) throws(RuleRefusal) -> LossSurvey {
        let next: ChangedRules = try outcome(of: changes, by: .unknown, at: applied + 1)
        let renamings: [KeyRenaming] = rules.compactMap { old in
            next.rules.place(ofRule: old.rule.name).flatMap { KeyRenaming(from: old.rule, to: next.rules[$0].rule) }
        }
        return LossSurvey(risks(of: next), renamings: renamings, in: accounts, after: applied)
    }

    /// The rules that these changes would delete. Throws if the next entry could not make them.
    package func rulesDeleted(by changes: [RuleChange]) throws(RuleRefusal) -> [Rule] {
        try outcome(of: changes, by: .unknown, at: applied + 1).differences.compactMap { difference in
            difference.new == nil ? difference.old.map { rules[$0].rule } : nil
        }
    }

    private func risks(of next: ChangedRules) -> [RuleRisk] {
        next.differences.compactMap { difference in
            difference.old.flatMap { RuleRisk(from: rules[$0].rule, to: difference.new.map { next.rules[$0].rule }) }
        }
    }

    /// The rules as some changes leave them.
    private struct ChangedRules {
        let rules: [VersionedRule]
        let differences: [RuleDifference]
        let deleted: DeletedRules
        let domains: Domains
    }

    private func outcome(of changes: [RuleChange], by origin: ChangeOrigin, at index: LogIndex) throws(RuleRefusal)
        -> ChangedRules
    {
        var (next, deleted, domains) = (rules, deletedRules, domainHistory)
        let axis = latestAxis
        let domainOrigin: ChangeOrigin = format >= .keys ? origin : .unknown
        var rest = changes[...]
        while let change = rest.popFirst() {
            switch change {
            case .put(let rule):
                let at = next.place(ofRule: rule.name)
                let known = at.map { next[$0] } ?? deleted.take(rule.name)
                let new =
                    known?.changed(to: rule, version: index, axis: axis, format: format, lastLegacy: lastLegacyEntry)
                    ?? VersionedRule(rule: rule, version: index)
                if format < .keys, let refusal = new.refusal(axis: axis) { throw RuleRefusal(refusal) }
                if let at { next[at] = new } else { next.insert(new, at: next.place(forRule: rule.name)) }
            case .delete(let name):
                guard let at = next.place(ofRule: name) else {
                    throw RuleRefusal("there is no rule '\(name)'")
                }
                deleted.add(next.remove(at: at), axis: axis, lastLegacy: lastLegacyEntry)
            case .rollBack(let version, let prefix):
                // This produces ordinary rule changes, so it refills no bucket either.
                guard version < index, version >= domains.forgotten,
                    let back = history.changes(of: next, backTo: version, prefix: prefix)
                else { throw RuleRefusal(refusal(ofVersion: version)) }
                domains.rollBack(to: version, prefix: prefix, version: index, origin: domainOrigin)
                rest = back[...] + rest
            case .putDomain(let domain, let new):
                let old = domains[domain.name]
                domains.set(domain.name, to: domain, version: index, origin: domainOrigin)
                rest = ReplicatedState.replace(old, by: new, among: next)[...] + rest
            case .renewZones, .attributeMove: break
            case .deleteDomain(let name):
                guard let old = domains[name] else {
                    throw RuleRefusal("there is no domain '\(name)'")
                }
                domains.set(name, to: nil, version: index, origin: domainOrigin)
                rest = ReplicatedState.replace(old, by: [], among: next)[...] + rest
            }
        }
        if let refusal = ReplicatedState.refusal(rules: next.count, &deleted, axis: axis) ?? domains.refusal {
            throw RuleRefusal(refusal)
        }
        if let refusal = next.refusalOfTrials { throw RuleRefusal(refusal) }
        let differences: [RuleDifference] = RuleDifference.all(from: rules, to: next)
        return ChangedRules(rules: next, differences: differences, deleted: deleted, domains: domains)
    }

    /// The changes that put `new` rules in the place of those that a domain had.
    private static func replace(_ old: Domain?, by new: [Rule], among rules: [VersionedRule]) -> [RuleChange] {
        let kept = Set(new.map(\.name))
        // Somebody may have deleted a rule of the domain by its name.
        let gone = Set(old?.ruleNames ?? []).subtracting(kept).filter { rules.place(ofRule: $0) != nil }.sorted()
        return gone.map { .delete($0) } + new.map { .put($0) }
    }

    private func refusal(ofVersion version: UInt64) -> String {
        let forgotten = max(history.forgotten, domainHistory.forgotten)
        return version < forgotten
            ? "the rules of version \(version) are forgotten: the oldest version that can come back is \(forgotten)"
            : "there is no version \(version) yet: 'millrace rules history' shows the versions"
    }

    /// The reason why there are too many rules or deleted rules; nil if both are within their limits.
    private static func refusal(rules: Int, _ deleted: inout DeletedRules, axis: AxisTime) -> String? {
        if rules > RuleDirectory.maximumRules {
            return "there would be \(rules) rules, and the maximum is \(RuleDirectory.maximumRules): delete some first"
        }
        guard !deleted.makeRoom(axis: axis) else { return nil }
        return "there would be \(deleted.entries.count) deleted rules whose buckets have not refilled yet, and the "
            + "maximum is \(DeletedRules.maximumCount): delete fewer at a time, or change rules instead of deleting them"
    }
}

extension [VersionedRule] {
    /// The reason why the trial rules are invalid; nil if they are valid. The rules must be sorted by name.
    fileprivate var refusalOfTrials: String? {
        var trials: [String: String] = [:]
        for i in indices {
            guard let tried = self[i].rule.tries else { continue }
            let name = self[i].rule.name
            guard let at = place(ofRule: tried) else {
                return "rule '\(name)' is tried beside '\(tried)', so there must be a rule '\(tried)': "
                    + "add or keep it, or delete '\(name)' first"
            }
            if self[at].rule.tries != nil {
                return "rule '\(name)' cannot be tried beside '\(tried)', which is itself a trial"
            }
            if let other = trials.updateValue(name, forKey: tried) {
                return "'\(other)' is already being tried beside '\(tried)': delete it before you try '\(name)'"
            }
        }
        return nil
    }

    /// How many slots each key of a rule has; nil if there is no such rule, or if it limits no slots.
    func slots(_ name: String) -> Int? { place(ofRule: name).flatMap { self[$0].rule.concurrency?.slots } }
}
