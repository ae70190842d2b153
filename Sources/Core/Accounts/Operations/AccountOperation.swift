public import MillraceLimiterCore

/// What the log does to accounts (design, section 10).
public enum AccountOperation: Hashable, Sendable {
    case request(AccountRequest)
    case putBack(AccountReturn)
    /// The key was over its limit, and its rule says `blockFor`. The rule is named by its hash.
    case lockOut(BucketID, rule: UInt64, key: [UInt8]? = nil)
    indirect case change(KeyRequest, by: ChangeOrigin)
    /// Keeps a reservation. It comes last in its call.
    indirect case reserve(Reserved, call: UInt32)
    case end(reservation: UInt64, actual: ActualCosts, id: CallID? = nil)
    /// Notes what was used of a reservation so far.
    case progress(reservation: UInt64, used: ActualCosts)
    indirect case undo(Undo)
    /// A reader of the journal has the lines up to this number.
    case acknowledge(through: UInt64, reader: String = JournalChange.defaultReader)
    case changeJournal(JournalChange)
    /// Undoes a call that waits for its turn, once none of its callers does.
    indirect case giveUp(GivenUpTurn)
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

    /// Neighbours in a batch with the same number count together or not at all, unless it is 0.
    package var call: UInt32 {
        switch self {
        case .request(let request): request.call
        case .reserve(_, let call): call
        default: 0
        }
    }

    /// Whether it must count together with the operation before it.
    package func continuesCall(of previous: AccountOperation) -> Bool { call != 0 && call == previous.call }

    /// Whether it is a request that the log decides whole, with its rate.
    var isWholeRequest: Bool { if case .request(let request) = self { request.terms != nil } else { false } }

    /// Whether it only brings tokens back.
    var returnsTokens: Bool {
        switch self {
        case .putBack, .giveUp: true
        default: false
        }
    }

    /// The size of the key that it names.
    package var keyBytes: Int {
        switch self {
        case .request(let request): request.key?.count ?? 0
        case .lockOut(_, _, let key): key?.count ?? 0
        default: 0
        }
    }

    /// The maximum number of operations in a log entry or a message.
    public static let maximumPerBatch: Int = 4_096

    /// The account whose later requests must not overtake it.
    package var account: BucketID? {
        switch self {
        case .request(let request): request.account
        case .putBack(let returned): returned.account
        case .lockOut(let account, _, _): account
        case .giveUp(let turn): turn.account
        case .undo(let undo): undo.keys[0].account
        case .change, .reserve, .end, .drains, .setClock, .readClock, .plain, .forgetIDs, .forgetWindows,
            .forgetNotices, .progress, .acknowledge, .changeJournal:
            nil
        }
    }

    /// The hash of the rule that a holder's operation is about; nil for a window that a caller has brought.
    public var rule: UInt64? {
        let limits: AccountLimits
        switch self {
        case .request(let request): limits = request.limits
        case .putBack(let returned): limits = returned.limits
        case .lockOut(_, let rule, _): return rule
        case .change, .reserve, .end, .drains, .setClock, .readClock, .plain, .forgetIDs, .forgetWindows,
            .forgetNotices, .giveUp, .progress, .undo, .acknowledge, .changeJournal:
            return nil
        }
        return switch limits {
        case .rule(let rule, _), .rateOfPlan(let rule, _): rule
        case .window, .windowInRule, .ownRate: nil
        }
    }

    /// Whether an embedded client may send it. A call with an idempotency key goes to the node whole.
    package var isOfClient: Bool {
        guard keyBytes <= Rule.maximumKeyBytes else { return false }
        return switch self {
        case .giveUp(let turn): turn.isOfClient
        case .request(let request):
            rule != nil && [.take, .charge].contains(request.purpose) && request.note == nil && request.id == nil
        default: rule != nil
        }
    }
}

/// What an operation has come to.
public enum AccountOutcome: Hashable, Sendable {
    /// To all operations of holders.
    case answer(AccountAnswer)
    /// To a change. If it is done, it has no state yet.
    case changed(KeyAnswer)
    /// To the end of a reservation or a turn; nil if the turn was not open, or stays so.
    indirect case ended(EndedReservation?)
    /// To the end or the progress of a reservation, if that has changed nothing.
    case notEnded(IneffectiveEnd)
    case progressed(ProgressOutcome)
    case undone(UndoOutcome)
    indirect case journal(JournalAnswer)
    /// To plain commands that were executed, one for each.
    case plain([PlainResult])
    /// To a request of another node. Only that node needs the answer.
    case unheard
}
