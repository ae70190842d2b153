/// An operator's request about keys of one rule: to show one, to list them, or to change some, all or none. A change
/// of one key may bring those of ``others``, under any rules.
public struct KeyRequest: Hashable, Sendable {
    /// What to do to a key.
    public enum Action: Hashable, Sendable {
        /// Changes nothing.
        case show
        /// Lets the key start again, with a full bucket, new windows and no block. Its usage stays on the bill.
        case reset
        /// Blocks the key for so many nanoseconds from now; nil ends its block.
        case block(Int64?)
        /// Stores the plan with this name; nil removes the stored plan. Either cancels a planned end. If the key leaves
        /// a stored plan, its own quotas end, unless the request names some. If it leaves a trial, a new window begins.
        case plan(String?)
        /// Adds tokens to the current window of each of the key's quotas.
        case grant(Int64)
        /// Adds to the key's ``KeyTerms/credits``. A negative number takes some back, but never below zero.
        case credit(Int64)
        /// Replaces them.
        case setCredits(Int64)
        /// Nil removes the key's own.
        case startDay(Int?)
        /// It belongs before a start day.
        case startMonth(Int?)
        case timeZone(TimeZoneRules?)
        /// None removes the key's own.
        case quotas([Quota])
        /// Nil removes the key's ``KeyTerms/cap``.
        case cap(Int64?)
        /// Sets the usage of the current window of a period; with nil, of the key's only quota.
        case used(Int64, per: Period?)
        /// Says how much of the `used` before it was paid by credits, or is overage. The key's balance stays.
        case paid(Int64, by: Payer, per: Period?)
        /// Lets the key's plan end by itself; nil cancels that. From then on, the plan `then` is stored, or none.
        /// A new window begins then, unless the plan ends with its window.
        case until(PlanEnd.Time?, then: String?)
        /// These two say whether a new window begins when the plan ends. They come right behind the key's `until`.
        case thenNewWindow, thenSameWindow
        /// Ends the key's open windows, and begins whole ones. The ended ones keep the plan that they had before the
        /// request, so it belongs after the plan and the calendar, and before a usage or a grant.
        case newWindow
        /// Takes spent tokens off the key's current windows. It must be a request of its own.
        case refund(Int64)
        /// Forgets all about the key, also its name. It must be a request of its own.
        case erase
        /// Puts a line back that a restore has lost. Embedded clients cannot ask that.
        indirect case replay(LostLine)

        package var isReplay: Bool { if case .replay = self { true } else { false } }

        package var namesPayer: Bool { if case .paid = self { true } else { false } }

        /// Whether it has a say in which windows the key has.
        package var choosesWindows: Bool {
            switch self {
            case .startDay, .startMonth, .timeZone, .quotas, .newWindow: true
            default: false
            }
        }

        /// Whether it fills the key's bucket.
        package var resetsRate: Bool { self == .reset || self == .erase }
    }

    /// One action for one key.
    public struct Item: Hashable, Sendable {
        public var key: [UInt8]
        public var action: Action

        public init(key: [UInt8], action: Action) { (self.key, self.action) = (key, action) }
    }

    public var rule: String
    /// They act in this order.
    public var items: [Item]
    /// The plan that the key's requests name. It counts for grants and in the answer, unless the key has a stored one.
    public var plan: String?
    /// With it, the changes happen once, however often they are asked for. The first item's key remembers it.
    public var idempotencyKey: IdempotencyKey?
    /// The text of that key, for the journal.
    public var note: CallNote?
    /// Set if it has no items, and lists keys. Embedded clients cannot ask that.
    public private(set) var query: KeyQuery?

    /// The further keys that change with its own. They have no plan, id or note of their own.
    public private(set) var others: [KeyRequest] = []

    /// The maximum number of keys in a request with ``others``.
    public static let maximumParts: Int = 16
    /// The maximum number of items.
    public static let maximumItems: Int = 20_000
    /// The maximum of ``textBytes``. A request must fit into one log entry.
    public static let maximumKeyBytes: Int = 768 << 10

    public init(rule: String, items: [Item], plan: String? = nil) {
        (self.rule, self.items, self.plan) = (rule, items, plan)
    }

    /// A request about one key.
    public init(rule: String, key: [UInt8], action: Action, plan: String? = nil) {
        self.init(rule: rule, items: [Item(key: key, action: action)], plan: plan)
    }

    /// A request for one page of a rule's keys.
    public init(rule: String, listing query: KeyQuery) {
        self.init(rule: rule, items: [], plan: query.plan)
        self.query = query
    }

    /// Joins requests that each change one key, so that all act or none. There must be at least one.
    public init(together parts: [KeyRequest]) {
        self = parts[0]
        others = parts.dropFirst().map { KeyRequest(rule: $0.rule, items: $0.items) }
    }

    /// Its own changes, and then the ``others``. Only the first has the idempotency key.
    package var parts: [KeyRequest] {
        var all: [KeyRequest] = [self] + others
        all[0].others = []
        for i in all.indices { all[i].note = note }
        return all
    }

    /// The same request under a rule with secret keys.
    package var withFingerprints: KeyRequest {
        var request: KeyRequest = self
        request.items = items.map { Item(key: KeyFingerprint.name(of: $0.key), action: $0.action) }
        if let key = query?.key { request.query!.key = KeyFingerprint.name(of: key) }
        return request
    }

    /// Whether it changes nothing.
    public var isReadOnly: Bool { items.allSatisfy { $0.action == .show } }

    /// The key, if all changes have the same one.
    public var onlyKey: [UInt8]? {
        others.isEmpty && items.allSatisfy { $0.key == items[0].key } ? items.first?.key : nil
    }

    /// The size of all keys, plans' names, quotas and different time zones, in bytes.
    public var textBytes: Int {
        var zones: Set<String> = []
        return items.reduce(others.reduce(0) { $0 + 256 + $1.textBytes }) { sum, item in
            let more: Int =
                switch item.action {
                case .plan(let name?): name.utf8.count
                case .until(_, let name): 14 + (name?.utf8.count ?? 0)
                case .timeZone(let zone?) where zones.insert(zone.name).inserted: 80 + 8 * zone.changes.count
                case .quotas(let quotas): 18 * quotas.count
                case .used, .paid: 10
                case .replay(let line): line.byteCount
                default: 0
                }
            return sum + item.key.count + more
        }
    }

    /// Why no rule can take it; nil if there is no such reason.
    public var fault: String? { others.isEmpty ? ownFault : faultOfParts }

    private var faultOfParts: String? {
        let all: [KeyRequest] = parts
        guard all.count <= KeyRequest.maximumParts else {
            return "\(all.count) keys cannot change together: name at most \(KeyRequest.maximumParts)"
        }
        for (i, part) in all.enumerated() {
            if let fault = part.ownFault { return "change \(i + 1): \(fault)" }
            let isChange: Bool = part.items.allSatisfy { item in
                switch item.action {
                case .show, .reset, .refund, .replay: false
                default: true
                }
            }
            guard let key = part.onlyKey, isChange, part.items.count <= 32 else {
                return "only changes of single keys, and their erasures, can go together"
            }
            guard !all[..<i].contains(where: { $0.rule == part.rule && $0.onlyKey == key }) else {
                return "change \(i + 1) names the rule and the key of an earlier one: join the two"
            }
        }
        return nil
    }

    private var ownFault: String? {
        if let plan, !Rule.isName(plan) { return KeyRequest.fault(ofPlan: plan) }
        if let query {
            return (1...KeyQuery.maximumTop).contains(query.top) && items.isEmpty
                ? nil : "a page can have 1 to \(KeyQuery.maximumTop) keys"
        }
        guard (1...KeyRequest.maximumItems).contains(items.count), textBytes <= KeyRequest.maximumKeyBytes else {
            return "a request can have 1 to \(KeyRequest.maximumItems) changes, with "
                + "\(KeyRequest.maximumKeyBytes >> 10) KiB of keys and plans: split it"
        }
        for (i, item) in items.enumerated() {
            guard (1...Rule.maximumKeyBytes).contains(item.key.count) else {
                return "a key must have 1 to \(Rule.maximumKeyBytes) bytes"
            }
            switch item.action {
            case .replay(let line):
                if let name = line.plan, !Rule.isName(name) { return KeyRequest.fault(ofPlan: name) }
                if let fault = line.fault { return fault }
            case .reset where items.count > 1: return "a reset must be a request of its own"
            case .refund where items.count > 1: return "a refund must be a request of its own"
            case .erase where items.count > 1: return "erasing a key must be a request of its own"
            case .refund(let tokens) where !(1...Quota.maximumTokens).contains(tokens):
                return "a refund must have 1 to \(Quota.maximumTokens) tokens, not \(tokens)"
            case .until(nil, .some): return "'then' needs 'until': say when the plan ends"
            case .thenNewWindow, .thenSameWindow:
                if i > 0, items[i - 1].key == item.key, case .until(.some, _) = items[i - 1].action { continue }
                return "'thenNewWindow' needs 'until': say when the plan ends"
            case .until(_, let name?) where !Rule.isName(name): return KeyRequest.fault(ofPlan: name)
            case .until(.after(let time)?, _) where !Period.lengths.contains(time):
                return "a plan must last from 1 ms to 36 years"
            case .until(.at(let time)?, _) where time < 0, .until(.date(let time)?, _) where time < 0:
                return KeyRequest.endInThePast
            case .until(.at(let time)?, _) where time > Period.latestTime,
                .until(.date(let time)?, _) where time > Period.latestTime:
                return "a plan must end before the year 2116: omit 'until' if it is to last"
            case .credit(let tokens) where (-Quota.maximumTokens..<0).contains(tokens): continue
            case .block(let time?) where !Rule.blockTimes.contains(time):
                return "a block must last from 1 ms to 36 years"
            case .plan(let name?) where !Rule.isName(name): return KeyRequest.fault(ofPlan: name)
            case .grant(let tokens) where !(1...Quota.maximumTokens).contains(tokens),
                .credit(let tokens) where !(1...Quota.maximumTokens).contains(tokens):
                return "a grant must have 1 to \(Quota.maximumTokens) tokens, not \(tokens)"
            case .setCredits(let tokens) where !(0...Quota.maximumTokens).contains(tokens):
                return "a key can have 0 to \(Quota.maximumTokens) credits, not \(tokens)"
            case .cap(let tokens?) where !(0...Quota.maximumTokens).contains(tokens):
                return "a cap must be 0 to \(Quota.maximumTokens) tokens, not \(tokens)"
            case .startDay(let day?) where !(1...31).contains(day):
                return "a month can start on day 1 to 31, not on day \(day): write 31 for its last day"
            case .startMonth(let month?) where !(1...12).contains(month):
                return "a year can start in month 1 to 12, not in month \(month)"
            case .quotas(let quotas)
            where min(Quota.maximumPeriods, Set(quotas.map(\.period.counter)).count) < quotas.count:
                return "a key can have one quota for each period of its rule: omit the others"
            case .used(let tokens, _) where !(0...Quota.maximumTokens).contains(tokens):
                return "a usage must be from 0 to \(Quota.maximumTokens) tokens, not \(tokens)"
            case .used(_, let period?) where !Period.lengths.contains(period.length):
                return "no rule has such a period: name one of the rule's"
            default: continue
            }
        }
        return faultOfPayers
    }

    /// Credits and overage are parts of a usage that the request has set before.
    private var faultOfPayers: String? {
        guard items.contains(where: \.action.namesPayer) else { return nil }
        var unpaid: [[UInt8]: [Period?: Int64]] = [:]
        for item in items {
            if case .used(let tokens, let period) = item.action { unpaid[item.key, default: [:]][period] = tokens }
            guard case .paid(let tokens, let payer, let period) = item.action else { continue }
            guard let rest = unpaid[item.key]?[period] else {
                return "'\(payer.column)' is a part of 'used': write both in the same form, with the same periods"
            }
            guard (0...rest).contains(tokens) else {
                return "'fromCredits' and 'overage' are parts of 'used': together they must be from 0 to that"
            }
            unpaid[item.key]?[period] = rest - tokens
        }
        return nil
    }

    package static let endInThePast: String = "'until' is in the past: name a later time, or store the next plan now"

    private static func fault(ofPlan name: String) -> String {
        "there is no plan '\(name.prefix(80))': the names of plans have only a-z, 0-9, '.', '_' and '-'"
    }
}

/// The result of a ``KeyRequest``.
public enum KeyAnswer: Hashable, Sendable {
    /// The changes are committed, and act at this node. A request about one key gets the key's state afterwards, unless
    /// that could not be read in time.
    case done(KeyState?)
    /// The same, but an earlier request with its idempotency key has made the changes.
    case replayed(KeyState?)
    /// A refund is committed, and has taken so many tokens off the key's windows. A replay gets the first number.
    case refunded(Int64, isReplayed: Bool)
    /// Its idempotency key was used for another call. Nothing has changed.
    case conflict
    case listed(KeyPage)
    case noSuchRule
    /// Nothing has changed, and trying again will not help. The text says why.
    case refused(String)
    /// The cluster could not be asked. Try again.
    case unavailable(String)
    /// No result came in time. The changes may still take effect.
    case unknown

    /// Whether this very request has made its changes.
    package var hasChanged: Bool {
        switch self {
        case .done, .refunded(_, isReplayed: false): true
        default: false
        }
    }
}

/// Answers requests about keys: a node, or a stand-in in tests.
public protocol KeyHandler: Sendable {
    /// Safe to call from any thread. Each request gets exactly one answer. `author` is for the history of changes.
    func submit(_ request: KeyRequest, by author: String, reply: @escaping @Sendable (KeyAnswer) -> Void)
}
