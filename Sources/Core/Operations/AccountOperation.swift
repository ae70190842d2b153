import MillraceBasics
public import MillraceLimiterCore

/// What the log does to accounts (design, section 10).
public enum AccountOperation: Hashable, Sendable {
    /// A call for one permit, or a group of equal ones.
    case request(AccountRequest)
    indirect case call(LoggedCall)
    case putBack(AccountReturn)
    /// The key was over its limit, and its rule says `blockFor`. The rule is named by its hash.
    case lockOut(BucketID, rule: UInt64, key: [UInt8]? = nil)
    indirect case change(KeyRequest, by: ChangeOrigin)
    case end(reservation: UInt64, actual: ActualCosts, id: CallID? = nil, labels: CallNote? = nil)
    /// Notes what was used of a reservation so far.
    case progress(reservation: UInt64, used: ActualCosts)
    /// Puts off the expiry of a reservation: see ``Renewal``. Only log format 16 has it.
    case renew(reservation: UInt64)
    indirect case undo(Undo)
    indirect case withdraw(Withdrawal)
    /// A reader of the journal has the lines up to this number.
    case acknowledge(through: UInt64, reader: String = JournalChange.defaultReader)
    case changeJournal(JournalChange)
    /// Undoes a call that waits for its turn, once none of its callers does.
    indirect case giveUp(GivenUpTurn)
    /// Forgets the calls with these automatic ids, which nobody will repeat or undo.
    case release([IdempotencyKey])
    /// Lets the ids of requests before this second of steady time go, because memory is short.
    case forgetIDs(before: UInt32)
    /// Lets the kept windows that have ended up to this time go, because memory is short.
    case forgetWindows(until: Int64)
    /// Lets the notices up to this number go, for the same reason.
    case forgetNotices(through: UInt64)
    /// A key with open reservations has got another rate.
    case drains(BucketID, interval: Int64, unit: Int64)
    /// Sets the cluster's clock to the wall clocks.
    case setClock
    /// Does nothing, but its batch brings the cluster's clock up to date.
    case readClock
    /// Redis's plain commands, and the scripts of libraries.
    case plain(PlainCommands)

    /// The number of records that encode it. A call has one for each permit, and one for its reservation. The limits of
    /// log entries and messages count records, and a client gets an answer to each.
    package var records: Int { if case .call(let call) = self { call.records } else { 1 } }

    /// Whether it only brings tokens back.
    package var returnsTokens: Bool {
        switch self {
        case .putBack, .giveUp, .withdraw: true
        default: false
        }
    }

    /// The size of the keys that it names.
    package var keyBytes: Int {
        switch self {
        case .request(let request): request.key?.count ?? 0
        case .call(let call): call.permits.reduce(0) { $0 + ($1.key?.count ?? 0) }
        case .lockOut(_, _, let key): key?.count ?? 0
        default: 0
        }
    }

    /// The maximum number of ``records`` in a log entry or a message.
    public static let maximumPerBatch: Int = 4_096

    /// The maximum number of ids in a release.
    package static let maximumReleased: Int = 4_096

    /// The account whose later requests must not overtake it; nil also for a call, whose permits have one each.
    package var account: BucketID? {
        switch self {
        case .request(let request): request.account
        case .putBack(let returned): returned.account
        case .lockOut(let account, _, _): account
        case .giveUp(let turn): turn.account
        case .undo(let undo): undo.keys[0].account
        case .withdraw(let withdrawal): withdrawal.keys[0].account
        case .change, .call, .end, .drains, .setClock, .readClock, .plain, .forgetIDs, .forgetWindows,
            .forgetNotices, .progress, .renew, .acknowledge, .changeJournal, .release:
            nil
        }
    }

    /// The hash of the rule that a holder's operation is about. It is nil for a call, and for a window that a caller
    /// has brought.
    public var rule: UInt64? {
        let limits: AccountLimits
        switch self {
        case .request(let request): limits = request.limits
        case .putBack(let returned): limits = returned.limits
        case .lockOut(_, let rule, _): return rule
        case .change, .call, .end, .drains, .setClock, .readClock, .plain, .forgetIDs, .forgetWindows,
            .forgetNotices, .giveUp, .progress, .renew, .undo, .withdraw, .acknowledge, .changeJournal, .release:
            return nil
        }
        return switch limits {
        case .rule(let rule, _), .rateOfPlan(let rule, _): rule
        case .window, .windowInRule, .ownRate: nil
        }
    }

    /// Whether an embedded client may send it. A call with an idempotency key goes to the node whole.
    package var isOfClient: Bool {
        switch self {
        case .giveUp(let turn): turn.isOfClient
        case .call(let call):
            call.reservation == nil && call.permits.allSatisfy { AccountOperation.request($0).isOfClient }
        case .request(let request):
            rule != nil && keyBytes <= Rule.maximumKeyBytes && [.take, .charge].contains(request.purpose)
                && request.note == nil && request.id == nil
        default: rule != nil && keyBytes <= Rule.maximumKeyBytes
        }
    }
}

extension [AccountOperation] {
    /// The sum of their ``AccountOperation/records``.
    package var records: Int {
        var sum: Int = 0
        span.forEachInPlace { sum += $1.records }
        return sum
    }
}
