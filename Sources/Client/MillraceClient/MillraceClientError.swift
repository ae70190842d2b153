import MillraceLimiterCore

/// A mistake in a call to the client, or a cluster that has never been reached. Its message says what to do.
///
/// A request over its limit is not an error, nor is one that the cluster could not decide: both get a
/// ``MillraceClient/Decision``.
public struct MillraceClientError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The kind of error; more kinds may be added.
    public struct Code: Hashable, Sendable, CustomStringConvertible {
        private enum Kind: String {
            case invalidConfiguration, notRunning, notConnected, stopped, unknownRule, invalidKey, invalidCost,
                costAboveBurst
            case tooManyPermits, alreadySettled, reservationExpired, actualAboveReserved, tooManyReservations, queueFull
            case noFreeSlot, slotLost, notAvailable, unknownPlan, refused, outcomeUnknown, idempotencyKeyReused
            case countedByOwners, actualOfWrongLength, invalidLabels, cannotUndo, noProgress
        }

        private let kind: Kind

        /// The client cannot work with its configuration.
        public static let invalidConfiguration = Code(kind: .invalidConfiguration)
        /// ``MillraceClient/run()`` has not been called.
        public static let notRunning = Code(kind: .notRunning)
        /// No node has been reached since the start, so the client does not know the rules.
        public static let notConnected = Code(kind: .notConnected)
        /// The client has been shut down.
        public static let stopped = Code(kind: .stopped)
        /// There is no rule of this name.
        public static let unknownRule = Code(kind: .unknownRule)
        /// The rule has no plan of this name.
        public static let unknownPlan = Code(kind: .unknownPlan)
        /// A key must have 1 to 4,096 bytes of UTF-8, an idempotency key 1 to 255, and the name of a slot's client at
        /// most 256.
        public static let invalidKey = Code(kind: .invalidKey)
        /// A cost must not be negative, nor above 2^60 in a charge of several permits.
        public static let invalidCost = Code(kind: .invalidCost)
        /// No limit of the rule can ever admit that many tokens, so trying again is useless.
        public static let costAboveBurst = Code(kind: .costAboveBurst)
        /// There were no permits, or more than ``MillraceClient/maximumPermits``.
        public static let tooManyPermits = Code(kind: .tooManyPermits)
        /// The reservation has already been committed or cancelled.
        public static let alreadySettled = Code(kind: .alreadySettled)
        /// The reservation's time limit has passed, so its tokens count as used. Or it had no time, and took none.
        public static let reservationExpired = Code(kind: .reservationExpired)
        /// More tokens were used than reserved. All reserved ones count as used.
        public static let actualAboveReserved = Code(kind: .actualAboveReserved)
        /// The list of actual costs does not have one number for each permit. The reservation is still open.
        public static let actualOfWrongLength = Code(kind: .actualOfWrongLength)
        /// Too many reservations are open.
        public static let tooManyReservations = Code(kind: .tooManyReservations)
        /// A bounded queue is full.
        public static let queueFull = Code(kind: .queueFull)

        /// All slots of the key are taken.
        public static let noFreeSlot = Code(kind: .noFreeSlot)
        /// The lease of a slot ended before the work did, because no node could renew it. The work was cancelled.
        public static let slotLost = Code(kind: .slotLost)
        /// The cluster could not decide in time.
        public static let notAvailable = Code(kind: .notAvailable)
        /// A request about a key's state was refused, and nothing has changed: a number is out of range, the key has
        /// no quota to add to, or the token lacks the scope.
        public static let refused = Code(kind: .refused)
        /// No answer came to a change of a key. It may still take effect.
        public static let outcomeUnknown = Code(kind: .outcomeUnknown)
        /// Another call or cost has succeeded under this idempotency key. Nothing was counted now.
        public static let idempotencyKeyReused = Code(kind: .idempotencyKeyReused)
        /// The call needs the log, and its rule says `countedBy: owners`. Such a rule takes no idempotency keys, no
        /// reservations and no calls for several permits.
        public static let countedByOwners = Code(kind: .countedByOwners)
        /// A call can have 8 labels, with 512 bytes in all, and each needs a name.
        public static let invalidLabels = Code(kind: .invalidLabels)
        /// The call had no idempotency key, or no cost.
        public static let cannotUndo = Code(kind: .cannotUndo)
        /// The reservation was made with `onExpiry: .all`, or has no progress to commit.
        public static let noProgress = Code(kind: .noProgress)

        public var description: String { kind.rawValue }
    }

    /// The machine-readable kind of error.
    public var code: Code
    /// A human-readable explanation of what happened and what to do.
    public var message: String

    /// Makes an error, for instance in a stand-in for the client.
    public init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    public var description: String { message }
}

extension MillraceClientError {
    /// A flood can cause it, so nobody may take it for an outage.
    package static let tooManySlotRequests = MillraceClientError(
        .notAvailable, "too many requests for slots are waiting at the node: retry after a random pause")

    static func unknownRule(_ name: String, known: [String]) -> MillraceClientError {
        let some = known.prefix(8).joined(separator: ", ")
        return MillraceClientError(
            .unknownRule,
            "there is no rule '\(name)': "
                + (known.isEmpty
                    ? "the cluster has no rules yet; apply some with 'millrace rules apply -f FILE'"
                    : "the cluster knows \(some)\(known.count > 8 ? " and \(known.count - 8) more" : "")"))
    }

    static func unknownPlan(_ name: String, of rule: Rule) -> MillraceClientError {
        let known: String = rule.plans.map(\.name).joined(separator: ", ")
        return MillraceClientError(
            .unknownPlan,
            "rule '\(rule.name)' has no plan '\(name.prefix(80))': "
                + (known.isEmpty ? "give the rule a field 'plans', or name no plan" : "use one of \(known)"))
    }

    static func costAboveBurst(_ cost: Int64, _ bucket: RequestedBucket, rule: String) -> MillraceClientError {
        if bucket.isAccount {
            // Credits and grants extend a quota, but not a rate.
            let (most, note): (Int64, String) =
                bucket.time(of: cost) == nil ? (bucket.terms.tolerance, "") : (bucket.burst, " without credits")
            return MillraceClientError(
                .costAboveBurst,
                "a cost of \(cost) can never pass rule '\(rule)', which admits at most \(most) tokens at a "
                    + "time\(note): ask for less, or raise the rule's quota or burst")
        }
        return MillraceClientError(
            .costAboveBurst,
            "a cost of \(cost) can never pass rule '\(rule)', whose burst is \(bucket.burst) tokens"
                + (bucket.isPartlyClosed ? " for requests of normal priority" : "")
                + ": ask for less at a time, or raise the rule's burst")
    }

    static func invalidKey(_ bytes: Int) -> MillraceClientError {
        MillraceClientError(
            .invalidKey, "the key is \(bytes) bytes long: use a key of 1 to 4096 bytes, or a hash of it")
    }

    static func invalidCost(_ cost: Int64) -> MillraceClientError {
        MillraceClientError(
            .invalidCost, "the cost is \(cost), but must be 0 or more: tokens cannot be put back this way")
    }

    static let reusedKey = MillraceClientError(
        .idempotencyKeyReused, "a different call has succeeded with this idempotency key: give each new call a new one")

    static let outcomeUnknown = MillraceClientError(
        .outcomeUnknown, "no answer came in time, and the change may still take effect: look at the key's state")

    static let notRunning = MillraceClientError(
        .notRunning, "the client is not running: add it to a ServiceGroup, or call run() in a separate task")

    static let stopped = MillraceClientError(.stopped, "the client has been shut down: make a new one")

    static func notConnected(_ nodes: String, last: String?) -> MillraceClientError {
        MillraceClientError(
            .notConnected,
            "no node of \(nodes) has been reached yet\(last.map { " (\($0))" } ?? ""): check that they are up, and that these are "
                + "the addresses that they were given with --clients")
    }
}
