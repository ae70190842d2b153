import MillraceAccounts
public import MillraceBasics
import MillraceLimiterCore
import MillraceSlots

extension ReplicatedState {
    /// A copy of the whole state, to be encoded. There is none while it ``awaitsSwitch``.
    public func image() -> StateImage {
        precondition(!awaitsSwitch, "snapshots of log format \(format.rawValue) are only read")
        return StateImage(
            applied: applied, genesis: genesis, format: format, members: members, rules: rules,
            deletedRules: deletedRules, history: history, domains: domainHistory, slots: slots,
            accounts: accounts.image(),
            ranges: RangeID.all.map { ranges[$0].image() }, lastLegacyEntry: lastLegacyEntry, maximumKeys: maximumKeys,
            restores: restores, watches: watches, moveOrigins: moveOrigins)
    }

    /// The whole state as bytes. Equal states give equal bytes.
    public func snapshot() -> [UInt8] { image().encoded() }

    /// Reads a snapshot. It may come from another node, which says that it ends with the entry `last` of the log.
    public init(snapshot bytes: [UInt8], upTo last: LogIndex = .max) throws(DecodingFailure) {
        self.init()
        var reader = ByteReader(bytes.first == Format3.snapshotNumber ? try Format3.convert(snapshot: bytes) : bytes)
        let number = try reader.read(UInt8.self)
        guard let format = Format.allCases.first(where: { $0.snapshotNumber == number }) else {
            throw DecodingFailure(format: number, of: "snapshots", known: Format.newest.snapshotNumber)
        }
        self.format = format
        accounts.semantics = Semantics(logFormat: format.rawValue)
        if format >= .members {
            members = ClusterMembers(
                try reader.readEach(limit: ClusterMembers.maximumCount, bytesEach: 10) {
                    (reader: inout ByteReader) throws(DecodingFailure) -> ClusterMember in try reader.readMember()
                })
        }
        applied = try reader.read()
        guard applied <= last else { throw DecodingFailure("it says that it ends with entry \(applied)") }
        let genesis: Genesis? = try reader.readBool() ? try Genesis(from: &reader) : nil
        self.genesis = genesis
        rules = try reader.readEach(limit: RuleDirectory.maximumRules, bytesEach: 16) {
            (reader: inout ByteReader) throws(DecodingFailure) -> VersionedRule in try reader.readVersionedRule(format)
        }
        deletedRules = DeletedRules(
            try reader.readEach(limit: DeletedRules.maximumCount, bytesEach: 24) {
                (reader: inout ByteReader) throws(DecodingFailure) -> DeletedRules.Entry in
                DeletedRules.Entry(
                    rule: try reader.readVersionedRule(format), refilled: AxisTime(ns: try reader.read()))
            })
        let forgotten = try reader.read(UInt64.self)
        history = RuleHistory(
            try reader.readEach(limit: RuleHistory.maximumChanges, bytesEach: 25) {
                (reader: inout ByteReader) throws(DecodingFailure) -> RuleHistory.Entry in
                RuleHistory.Entry(
                    version: try reader.read(), name: try reader.readString(limit: Rule.maximumNameLength),
                    origin: try reader.readOrigin(), before: try reader.readBool() ? try reader.readRule() : nil)
            }, forgotten: forgotten)
        let capacity = (genesis?.parameters ?? ClusterParameters()).boundsPerRange
        ranges = RangeMap { _ in RangeState(capacity: capacity) }
        for range in RangeID.all { try ranges[range].read(from: &reader, format: format) }
        if format >= .keys { lastLegacyEntry = try reader.read() }
        use(budget: format >= .keys ? Int(try reader.read(UInt32.self)) : parameters.initialKeys)
        if format >= .keys { try accounts.read(from: &reader) }
        followRules()
        if format >= .slots { slots = try reader.readSlotTable() }
        if format >= .ledger { try restores.read(from: &reader, format: format) }
        // Earlier formats end here if there have never been domains.
        if format >= .rows || reader.remaining > 0 { domainHistory = try Domains(from: &reader, format: format) }
        if format >= .rows { try watches.read(from: &reader) }
        if format >= .audit { try moveOrigins.read(from: &reader) }
        try reader.finish()
    }
}
