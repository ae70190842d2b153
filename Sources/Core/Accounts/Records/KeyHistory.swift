import MillraceBasics
import MillraceLimiterCore

/// The last changes of keys. Applications reset keys, refund calls and sign customers up all the time. So each of
/// these has a list of its own, and pushes out neither the others nor the gifts of tokens and credits.
struct KeyHistory: Sendable {
    /// Changes of one kind, oldest first. It may have up to twice as many as it remembers.
    private struct List: Sendable {
        var changes: [PastKeyChange] = []
        /// The ``NameMark`` of each change's whole key. An erasure reads only these.
        var marks: [NameMark] = []
        let capacity: Int

        var remembered: Range<Int> { max(0, changes.count - capacity)..<changes.count }

        mutating func trim() {
            let forgotten: Int = remembered.lowerBound
            changes.removeFirst(forgotten)
            marks.removeFirst(forgotten)
        }
    }

    /// The resets, the refunds, the other changes, and the gifts.
    private var lists: [List] = KeyHistory.capacities.map { List(capacity: $0) }
    private var semantics = Semantics()

    private static let capacities: [Int] =
        Array(repeating: PastKeyChange.maximumCount, count: 3) + [PastKeyChange.maximumGifts]
    /// Of a request with more changes, it has only the first one and the gifts.
    private static let fewChanges: Int = 16

    /// All that is remembered, oldest first.
    var all: [PastKeyChange] {
        let changes: [PastKeyChange] = places.map { lists[$0.list].changes[$0.place] }
        guard !semantics.forgetsGifts else { return changes }
        // An erasure follows the credits that it has taken away, which have its version.
        return changes.sorted { ($0.version, $0.action == .erase ? 1 : 0) < ($1.version, $1.action == .erase ? 1 : 0) }
    }

    private var places: [(version: UInt64, list: Int, place: Int)] {
        lists.indices.flatMap { list in lists[list].remembered.map { (lists[list].changes[$0].version, list, $0) } }
            .sorted { $0 < $1 }
    }

    /// Sorts the changes into the lists of another log format, as reading its snapshot would.
    mutating func follow(_ new: Semantics) {
        let old: KeyHistory = self
        self = KeyHistory(semantics: new)
        for change in old.all { add(change, as: NameMark(change.key, rule: change.rule)) }
    }

    /// Takes the changes of one request.
    mutating func add(_ changes: [KeyChanges.Record], ofRule rule: String, by origin: ChangeOrigin, version: UInt64) {
        let isLarge: Bool = changes.count > KeyHistory.fewChanges
        let listed: [KeyChanges.Record] = changes.indices.filter {
            !isLarge || $0 == 0 || isGift(changes[$0].item.action)
        }
        .map { changes[$0] }
        var others: Int = changes.count - listed.count
        for (item, forgotten) in listed {
            var change = PastKeyChange(version: version, rule: rule, item: item, others: others, origin: origin)
            (change.forgotten, others) = (forgotten, 0)
            if case .timeZone(let zone) = item.action { change.action = .timeZone(zone?.withoutOffsets) }
            add(change, as: NameMark(semantics.erasesInPart ? change.key : item.key, rule: rule))
        }
    }

    private func isGift(_ action: KeyRequest.Action) -> Bool {
        switch action {
        case .grant, .credit, .setCredits: !semantics.forgetsGifts
        default: false
        }
    }

    private mutating func add(_ change: PastKeyChange, as mark: NameMark) {
        let list: Int =
            switch change.action {
            case .reset: 0
            case .refund: 1
            default: isGift(change.action) ? 3 : 2
            }
        lists[list].changes.append(change)
        lists[list].marks.append(mark)
        if lists[list].changes.count > 2 * lists[list].capacity { lists[list].trim() }
    }

    /// Takes a key's name off its changes.
    mutating func forget(_ key: [UInt8], ofRule rule: String) {
        let known: [UInt8] = Array(key.prefix(PastKeyChange.maximumKeyBytes))
        // Earlier formats have kept only the beginning of a long key.
        let (whole, beginning): (NameMark, NameMark) = (NameMark(key, rule: rule), NameMark(known, rule: rule))
        for i in lists.indices {
            // Older changes must not take the places of removed ones: replicas differ in how many they still have.
            if semantics.erasesInPart { lists[i].trim() }
            let marked: [Int] =
                lists[i].marks.places(of: whole) + (key == known ? [] : lists[i].marks.places(of: beginning))
            for at in marked.sorted(by: >) where lists[i].changes[at].key == known && lists[i].changes[at].rule == rule
            {
                guard semantics.erasesInPart else {
                    (lists[i].changes[at].key, lists[i].marks[at]) = ([], .none)
                    continue
                }
                lists[i].changes.remove(at: at)
                lists[i].marks.remove(at: at)
            }
        }
    }

    /// A key of which it has only the beginning gets the fingerprint of that.
    mutating func useFingerprints(inRules rules: Set<String>) {
        for i in lists.indices {
            for (at, change) in lists[i].changes.enumerated() where rules.contains(change.rule) && !change.key.isEmpty {
                let key: [UInt8] = KeyFingerprint.name(of: change.key)
                (lists[i].changes[at].key, lists[i].marks[at]) = (key, NameMark(key, rule: change.rule))
            }
        }
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter) {
        writer.write(each: places) { writer, at in
            let change: PastKeyChange = lists[at.list].changes[at.place]
            writer.write(change.version)
            writer.write(change.rule)
            writer.write(KeyRequest.Item(key: change.key, action: change.action))
            writer.write(UInt32(change.others))
            writer.write(change.origin)
            writer.write(plain: change.forgotten)
            if storesMark(of: change) { writer.write(lists[at.list].marks[at.place].rawValue) }
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(limit: KeyHistory.capacities.reduce(0, +), bytesEach: 30)) {
            var change = PastKeyChange(
                version: try reader.read(), rule: try reader.readString(limit: Rule.maximumNameLength),
                item: try reader.readKeyItem(), others: Int(try reader.read(UInt32.self)),
                origin: try reader.readOrigin())
            if !semantics.lacksCalls { change.forgotten = try reader.readPlainQuotas() }
            let stored: NameMark? = storesMark(of: change) ? NameMark(rawValue: try reader.read()) : nil
            add(change, as: stored ?? NameMark(change.key, rule: change.rule))
        }
    }

    /// The mark of any shorter key follows from its name.
    private func storesMark(of change: PastKeyChange) -> Bool {
        !semantics.lacksLedger && change.key.count == PastKeyChange.maximumKeyBytes
    }
}

extension KeyHistory {
    private init(semantics: Semantics) { self.semantics = semantics }
}
