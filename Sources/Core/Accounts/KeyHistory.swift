import MillraceLimiterCore

/// The last changes of keys. Applications reset keys and refund calls all the time, so those do not push the other
/// changes out.
struct KeyHistory: Sendable {
    /// What was done, and the usage that was forgotten by it.
    typealias Change = (item: KeyRequest.Item, forgotten: [Quota])

    /// The resets, the refunds and the other changes, oldest first. There may be up to twice as many as are remembered.
    private var lists: [[PastKeyChange]] = [[], [], []]

    /// A request with more changes has only its first one here, so that it does not push all others out.
    private static let fewChanges: Int = 16

    /// All that is remembered, oldest first.
    var all: [PastKeyChange] {
        lists.flatMap { $0.suffix(PastKeyChange.maximumCount) }.sorted { $0.version < $1.version }
    }

    /// Takes the changes of one request.
    mutating func add(
        _ changes: [Change], ofRule rule: String, by origin: ChangeOrigin,
        version: UInt64
    ) {
        let others: Int = changes.count > KeyHistory.fewChanges ? changes.count - 1 : 0
        for (item, forgotten) in changes.dropLast(others) {
            var change = PastKeyChange(version: version, rule: rule, item: item, others: others, origin: origin)
            change.forgotten = forgotten
            if case .timeZone(let zone) = item.action { change.action = .timeZone(zone?.withoutOffsets) }
            add(change)
        }
    }

    /// Removes a key's changes. Older ones do not take their places: replicas differ in how many they still have.
    mutating func forget(_ key: [UInt8], ofRule rule: String) {
        let known: [UInt8] = Array(key.prefix(PastKeyChange.maximumKeyBytes))
        for i in lists.indices {
            lists[i].removeFirst(max(0, lists[i].count - PastKeyChange.maximumCount))
            lists[i].removeAll { $0.key == known && $0.rule == rule }
        }
    }

    mutating func add(_ change: PastKeyChange) {
        let list: Int =
            switch change.action {
            case .reset: 0
            case .refund: 1
            default: 2
            }
        lists[list].append(change)
        guard lists[list].count > 2 * PastKeyChange.maximumCount else { return }
        lists[list].removeFirst(lists[list].count - PastKeyChange.maximumCount)
    }
}
