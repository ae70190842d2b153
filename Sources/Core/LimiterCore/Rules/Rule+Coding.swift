package import MillraceBasics

// The encoding of rules, limits and buckets, shared by log entries, snapshots and messages.

extension ByteWriter {
    package mutating func write(_ id: BucketID) {
        write(id.high)
        write(id.low)
    }

    package mutating func write(_ limit: Limit) {
        write(limit.tokens)
        write(limit.period)
        write(limit.burst)
    }

    package mutating func write(_ overrides: [Rule.Override]) {
        write(each: overrides) { writer, override in
            writer.write(override.key)
            writer.write(override.limit)
        }
    }

    package mutating func write(_ concurrency: Concurrency) {
        write(UInt32(concurrency.slots))
        write(concurrency.lease)
        write(each: concurrency.weights) { writer, weight in
            writer.write(weight.client)
            writer.write(UInt8(weight.weight))
        }
    }

    package mutating func write(_ rule: Rule) {
        write(rule.name)
        write(rule.limit)
        write(rule.maximumWait)
        write(rule.onIsolation.rawValue | (rule.bookkeeping == .standard ? 0 : 0x80))
        let more: UInt8 = (rule.hasOverage ? 2 : 0) | (rule.hasSecretKeys ? 4 : 0) | (rule.lends ? 8 : 0)
        write(UInt8(rule.exact ? 1 : 0) | more)
        let parts: UInt8 =
            (rule.keySource == .address ? 0 : 0x80) | (rule.hasAccounts ? 0x40 : 0)
            | (rule.visitors == .standard ? 0 : 0x20) | (rule.rememberIdsFor == nil ? 0 : 0x10)
        write(UInt8(rule.tries != nil ? 2 : rule.shadow ? 1 : 0) | rule.countedBy.rawValue << 2 | parts)
        // An earlier version refuses a reserve above 99 %, so it does not misread what follows.
        write(UInt8(rule.reserveForCritical) | (rule.concurrency == nil ? 0 : 0x80))
        write(rule.overrides)
        if let concurrency = rule.concurrency { write(concurrency) }
        if let tries = rule.tries { write(tries) }
        if case .header(let name) = rule.keySource { write(name) }
        if rule.hasAccounts { write(accountsOf: rule) }
        if rule.visitors != .standard { write(rule.visitors) }
        if let life = rule.rememberIdsFor { write(life) }
        if rule.bookkeeping != .standard { rule.bookkeeping.encode(into: &self) }
        guard rule.hasOverage else { return }
        for overage in [rule.overage] + rule.plans.map(\.overage) { write(varying: overage.map { $0 + 1 } ?? 0) }
    }

    private mutating func write(_ visitors: VisitorOptions) {
        write(visitors.addressField ?? "")
        write(UInt8(visitors.ipv6Prefix))
        write(each: visitors.methods) { $0.write($1) }
    }

    /// Writes a rule with its newest earlier versions, as embedded clients get it. For them, `countedBy: log`
    /// says where the rule is now.
    package mutating func write(_ rule: VersionedRule) {
        write(rule.version)
        write(rule.rule.forClients.counted(by: rule.isInLog ? .log : rule.rule.countedBy))
        write(each: rule.recent) { $0.write($1) }
    }

    package mutating func write(_ origin: ChangeOrigin) {
        write(origin.author)
        write(origin.wallTimeMs)
    }

    /// Writes an earlier version without the time at which it has refilled.
    package mutating func write(_ earlier: VersionedRule.Earlier) {
        write(earlier.version)
        write(earlier.limit)
        write(earlier.overrides)
    }
}

extension ByteReader {
    package mutating func readRange() throws(DecodingFailure) -> RangeID {
        let raw = try read(UInt8.self)
        guard raw < RangeID.count else { throw DecodingFailure("there is no range \(raw)") }
        return RangeID(rawValue: raw)
    }

    package mutating func readBucketID() throws(DecodingFailure) -> BucketID {
        let high = try read(UInt64.self)
        guard high != 0 else { throw DecodingFailure("a bucket identity of 0") }
        return BucketID(high: high, low: try read())
    }

    package mutating func readLimit() throws(DecodingFailure) -> Limit {
        let (tokens, period, burst) = (try read(Int64.self), try read(Int64.self), try read(Int64.self))
        do { return try Limit(tokens: tokens, per: period, burst: burst) } catch {
            throw DecodingFailure("an invalid limit: \(error)")
        }
    }

    package mutating func readOverrides() throws(DecodingFailure) -> [Rule.Override] {
        try readEach(limit: Rule.maximumOverrides, bytesEach: 28) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Rule.Override in
            Rule.Override(key: try reader.readString(limit: Rule.maximumKeyBytes), limit: try reader.readLimit())
        }
    }

    private mutating func readConcurrency() throws(DecodingFailure) -> Concurrency {
        let (slots, lease) = (try read(UInt32.self), try read(Int64.self))
        let weights = try readEach(limit: Concurrency.maximumWeights, bytesEach: 5) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Concurrency.Weight in
            Concurrency.Weight(
                client: try reader.readString(limit: Concurrency.maximumClientBytes),
                weight: Int(try reader.read(UInt8.self)))
        }
        do { return try Concurrency(slots: Int(slots), lease: lease, weights: weights) } catch {
            throw DecodingFailure("\(error)")
        }
    }

    private mutating func readVisitorOptions() throws(DecodingFailure) -> VisitorOptions {
        let (field, prefix) = (try readString(limit: KeySource.maximumHeaderLength), try read(UInt8.self))
        let methods: [String] = try readEach(limit: VisitorOptions.maximumMethods, bytesEach: 5) {
            (reader: inout ByteReader) throws(DecodingFailure) -> String in
            try reader.readString(limit: VisitorOptions.maximumMethodLength)
        }
        do {
            return try VisitorOptions(
                addressField: field.isEmpty ? nil : field, ipv6Prefix: Int(prefix), methods: methods)
        } catch {
            throw DecodingFailure("\(error)")
        }
    }

    package mutating func readRule() throws(DecodingFailure) -> Rule {
        let name = try readString(limit: Rule.maximumNameLength)
        let limit = try readLimit()
        let (wait, onIsolation): (Int64, UInt8) = try (read(), read())
        guard let isolation = OnIsolation(rawValue: onIsolation & 0x7F) else {
            throw DecodingFailure("rule '\(name)' has an unknown onIsolation")
        }
        let more: Int64 = try readVarying(upTo: 15)
        let (exact, flags, reserve) = (more & 1 != 0, try read(UInt8.self), try read(UInt8.self))
        let kind = flags & 0x03
        guard kind <= 2, let countedBy = CountedBy(rawValue: flags >> 2 & 0x03) else {
            throw DecodingFailure("rule '\(name)' is of an unknown kind \(flags & 0x0F)")
        }
        let overrides = try readOverrides()
        let concurrency = reserve & 0x80 != 0 ? try readConcurrency() : nil
        let tries = kind == 2 ? try readString(limit: Rule.maximumNameLength) : nil
        let source: KeySource =
            flags & 0x80 != 0 ? .header(try readString(limit: KeySource.maximumHeaderLength)) : .address
        let accounts: AccountParts = flags & 0x40 != 0 ? try readAccountParts() : ([], [], nil, nil)
        let visitors: VisitorOptions = flags & 0x20 != 0 ? try readVisitorOptions() : .standard
        let life: Int64? = flags & 0x10 != 0 ? try read(Int64.self) : nil
        let bookkeeping: Bookkeeping = onIsolation & 0x80 != 0 ? try Bookkeeping(from: &self) : .standard
        let overages: [Int64?] = try readOverages(count: 1 + accounts.plans.count, arePresent: more & 2 != 0)
        do {
            let rule: Rule = try Rule(
                name: name, limit: limit, onLimit: wait == 0 ? .reject : .delay(wait), onIsolation: isolation,
                exact: exact, shadow: kind != 0
            ).reserving(percentForCritical: Int(reserve & 0x7F)).overriding(overrides).limiting(to: concurrency)
                .trying(beside: tries).keyed(by: source, visitors: visitors).rememberingIds(for: life)
                .counted(by: countedBy)
                .with(
                    quotas: accounts.quotas,
                    plans: zip(accounts.plans, overages.dropFirst()).map { try $0.with(overage: $1) },
                    overage: overages[0], blockFor: accounts.blockFor,
                    planHeader: accounts.planHeader
                ).keeping(bookkeeping).lending(more & 8 != 0)
            return more & 4 != 0 ? rule.withSecretKeys : rule
        } catch {
            throw DecodingFailure("\(error)")
        }
    }

    /// Those of a rule and of its plans.
    private mutating func readOverages(count: Int, arePresent: Bool) throws(DecodingFailure) -> [Int64?] {
        var overages: [Int64?] = Array(repeating: nil, count: count)
        guard arePresent else { return overages }
        for i in overages.indices {
            if case let number = try readVarying(), number > 0 { overages[i] = number - 1 }
        }
        guard overages.contains(where: { $0 != nil }) else { throw DecodingFailure("a rule lacks its overage") }
        return overages
    }

    package mutating func readVersionedRule() throws(DecodingFailure) -> VersionedRule {
        let version = try read(UInt64.self)
        var rule = try readRule()
        if rule.isMeter { (rule.lends, rule.exact) = (!rule.exact, false) }
        let previous = try readEach(limit: VersionedRule.maximumRecent, bytesEach: 36) {
            (reader: inout ByteReader) throws(DecodingFailure) -> VersionedRule.Earlier in try reader.readEarlier()
        }
        var versioned = VersionedRule(rule: rule, version: version, previous: previous)
        versioned.isInLog = rule.countedBy == .log
        return versioned
    }

    package mutating func readOrigin() throws(DecodingFailure) -> ChangeOrigin {
        ChangeOrigin(author: try readString(limit: ChangeOrigin.maximumAuthorBytes), wallTimeMs: try read())
    }

    package mutating func readEarlier() throws(DecodingFailure) -> VersionedRule.Earlier {
        VersionedRule.Earlier(version: try read(), limit: try readLimit(), overrides: try readOverrides())
    }
}
