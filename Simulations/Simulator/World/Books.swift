import MillraceLimiterCore

/// The accounts of a run. Each bucket that was asked for has a ledger.
struct Books {
    /// In the order of the first requests.
    var ledgers: [Ledger] = []
    /// The bucket of each ledger.
    private(set) var ids: [BucketID] = []
    /// What owners have admitted of buckets without a ledger: those of a user's service, and of clients that lie.
    var unnamed: [BucketID: Ledger] = [:]
    private var places: [BucketID: Int] = [:]
    /// The ledgers of each key, one for each of its limits, by the identity of the owner's record.
    private var keys: [BucketID: [Int]] = [:]
    /// Every set of rule versions that a node has had, when the first one had it, and the highest log index at which
    /// one got it. A set comes back if a rule is deleted for the second time.
    private var directories: [(since: Int64, index: UInt64, directory: RuleDirectory)] = []
    /// The rules that some node has seen in the log.
    private var movedRules: Set<String> = []
    private var admissions = 0
    /// The records, or else the buckets, to which tokens may have come back.
    private var reused: Set<BucketID> = []

    /// Numbers an admission, in the order of the decisions.
    mutating func nextAdmission() -> Int {
        admissions += 1
        return admissions
    }

    /// The index of a bucket's ledger; nil if nobody has asked for the bucket.
    func place(of id: BucketID) -> Int? { places[id] }

    /// The index of a bucket's ledger. Starts a ledger if there is none. A key keeps its ledger when its rule moves.
    mutating func openPlace(of asked: RequestedBucket, key: String, in directory: RuleDirectory) -> Int {
        let bucket: RequestedBucket = directory.atOwners(asked, key: key)
        if let found = places[bucket.id] {
            if ledgers[found].terms != bucket.terms { ledgers[found].hasChangedReserve = true }
            return found
        }
        let bytes = Array(key.utf8)
        var ledger = Ledger(terms: bucket.terms, range: bucket.range)
        ledger.key = key
        ledger.rule = bucket.ruleIndex < 0 ? nil : directory.ruleName(of: bucket)
        ledger.version = bucket.ruleVersion
        ledger.record = directory.identity(of: bucket, key: bytes.span.bytes).id
        keys[ledger.record!, default: []].append(ledgers.count)
        places[bucket.id] = ledgers.count
        ledgers.append(ledger)
        ids.append(bucket.id)
        return ledgers.count - 1
    }

    /// The index of the ledger of a bucket that an owner has decided on. A holder moves a request to the version in
    /// force, which no caller may have named. Nil if the bucket is forged.
    mutating func openPlace(ofDecided id: BucketID) -> Int? {
        if let found = places[id] { return found }
        for (_, _, directory) in directories.reversed() {
            for (place, ledger) in ledgers.enumerated() where keys[ledger.record!]![0] == place {
                guard let bucket = directory.bucket(of: ledger), bucket.id == id else { continue }
                return openPlace(of: bucket, key: ledger.key!, in: directory)
            }
        }
        return nil
    }

    /// Whether the log may have decided requests of this ledger.
    func hasMoved(_ place: Int) -> Bool {
        !movedRules.isEmpty && ledgers[place].rule.map(movedRules.contains) == true
    }

    /// Notes that an owner may hand out spans of this bucket a second time, also under other versions of its rule.
    mutating func tokensComeBack(to id: BucketID) { reused.insert(record(of: id)) }

    func reusesSpans(of id: BucketID) -> Bool {
        !reused.isEmpty && (reused.contains(record(of: id)) || reused.contains(id))
    }

    /// Whether the key may have been converted to another rate and back to that of this bucket. A deleted rule decides
    /// the requests that it has left behind, each by its own version.
    func mayReturnToVersion(of id: BucketID) -> Bool {
        guard let ledger = places[id].map({ ledgers[$0] }), ledger.rule != nil else { return false }
        let versions: [Version] = versions(of: ledger)
        guard let change = versions.first(where: { $0.terms.emissionInterval != versions[0].terms.emissionInterval })
        else { return false }
        return directories.contains { $0.index > change.number && $0.directory.bucket(of: ledger) == nil }
    }

    private func record(of id: BucketID) -> BucketID { places[id].flatMap { ledgers[$0].record } ?? id }

    /// The indexes of a key's ledgers.
    func places(ofRecord record: BucketID) -> [Int] { keys[record] ?? [] }

    /// The indexes of the ledgers of each key, in the order of the first requests.
    var placesByKey: [[Int]] { keys.values.sorted { $0[0] < $1[0] } }

    /// Keeps the rules that a node has after the entry `index`.
    mutating func note(_ directory: RuleDirectory, index: UInt64, at time: Int64) {
        movedRules.formUnion(directory.rules.lazy.filter { $0.isInLog && !$0.rule.hasAccounts }.map(\.rule.name))
        let versions = directory.rules.map(\.version)
        let known: Int? = directories.firstIndex { $0.directory.rules.lazy.map(\.version).elementsEqual(versions) }
        guard let known else { return directories.append((time, index, directory)) }
        directories[known].index = max(directories[known].index, index)
    }

    /// One limit that a key has had.
    struct Version {
        var number: UInt64
        var terms: BucketTerms
        /// When the first node applied it.
        var since: Int64
    }

    /// All limits that a ledger's key has had, also those that nobody has asked for, earliest first.
    func versions(of ledger: Ledger) -> [Version] {
        let asked = places(ofRecord: ledger.record!).map {
            Version(number: ledgers[$0].version, terms: ledgers[$0].terms, since: 0)
        }
        guard ledger.rule != nil else { return asked }
        var found: [Version] = []
        for (since, _, directory) in directories {
            guard let bucket = directory.bucket(of: ledger), !found.contains(where: { $0.number == bucket.ruleVersion })
            else { continue }
            found.append(Version(number: bucket.ruleVersion, terms: bucket.terms, since: since))
        }
        return found.sorted { $0.number < $1.number }
    }

    /// The keys whose callers have heard of more admissions than owners made.
    var overstated: [String] {
        placesByKey.compactMap { places in
            let excess = places.reduce(Int128(0)) { sum, place in
                let (ledger, terms) = (ledgers[place], ledgers[place].terms)
                return sum + (ledger.heardFromOwners - ledger.spentByOwners) / Int128(terms.emissionInterval)
                    * Int128(terms.unit)
            }
            return excess > 0 ? ledgers[places[0]].key : nil
        }
    }

    /// The range of a bucket that was asked for.
    func range(of id: BucketID) -> RangeID? { places[id].flatMap { ledgers[$0].range } }

    /// All ledgers, by their bucket's identity.
    var sorted: [(id: BucketID, ledger: Ledger)] {
        places.sorted { $0.key < $1.key }.map { ($0.key, ledgers[$0.value]) }
    }
}

extension RuleDirectory {
    /// The bucket that a ledger's key has under these rules; nil if they lack its rule, or if it has none.
    fileprivate func bucket(of ledger: Ledger) -> RequestedBucket? {
        guard let name = ledger.rule.map({ Array($0.utf8) }), let key = ledger.key.map({ Array($0.utf8) }) else {
            return nil
        }
        return bucket(rule: name.span.bytes, key: key.span.bytes).map { atOwners($0, key: ledger.key!) }
    }

    /// The bucket that a key would have if its rule had not moved. In the log, all versions have one identity.
    func atOwners(_ bucket: RequestedBucket, key: String) -> RequestedBucket {
        guard bucket.isInLog, !bucket.isAccount, bucket.ruleIndex >= 0 else { return bucket }
        return rate(ofRule: Int(bucket.ruleIndex), tier: 0, key: Array(key.utf8))
    }
}

extension [Books.Version] {
    /// The time in which only this version can decide the requests that name it. Loans of the log outlive a change.
    func timeAlone(of number: UInt64) -> Range<Int64> {
        let since: Int64 = first { $0.number == number }?.since ?? 0
        let start: Int64 = contains { $0.number < number } ? since + AccountAnswer.maximumLife : 0
        return start..<Swift.max(start, filter { $0.number > number }.map(\.since).min() ?? .max)
    }
}
