import MillraceBasics
package import MillraceLimiterCore

/// A call on its way from an embedded client to its node. It names rules, since the two may know different
/// versions of them.
public struct NamedCall: Hashable, Sendable {
    fileprivate struct Permit: Hashable, Sendable {
        var rule: [UInt8]
        var key: [UInt8]
        var plan: PlanID
        var priority: Priority
        var cost: Int64
        var isForRepeats: Bool
    }

    package private(set) var kind: JointCall.Kind
    private var permits: [Permit] = []
    package private(set) var idempotencyKey: IdempotencyKey?
    /// These two come only with an idempotency key, except that any commit may have labels.
    package private(set) var attempt: Attempt?
    package private(set) var note: CallNote?
    private var billsProgress: Bool = false
    /// Set if it is no joint call: how long it may wait, or -1 for a charge.
    private var wait: Int64?

    /// The maximum number of permits.
    package static let maximumPermits: Int = 16

    init(ending id: UInt64, actual: ActualCosts) { kind = .end(id: id, actual: actual) }

    /// Nil if no message can express the call.
    package init?(_ call: JointCall, in directory: RuleDirectory) {
        guard call.permits.count <= NamedCall.maximumPermits else { return nil }
        kind = call.kind
        for permit in call.permits {
            let bucket: RequestedBucket = permit.bucket
            guard permit.need == .required, !bucket.isOfCaller, let rule = directory.rule(of: bucket) else {
                return nil
            }
            permits.append(
                Permit(
                    rule: Array(rule.name.utf8), key: permit.key, plan: bucket.plan, priority: bucket.priority,
                    cost: permit.cost, isForRepeats: bucket.isForRepeats))
        }
    }

    /// The same for any request.
    package init?(_ request: PendingRequest, in directory: RuleDirectory) {
        let call: JointCall =
            request.joint
            ?? JointCall(.acquire, permits: [.init(bucket: request.bucket, key: request.key, cost: request.cost)])
        self.init(call, in: directory)
        if request.joint == nil {
            wait = request.purpose == .charge ? -1 : min(max(0, request.maximumWait), Rule.maximumDelay)
        }
        billsProgress = request.billsProgress
        (idempotencyKey, attempt, note) = (request.idempotencyKey, request.attempt, request.note)
    }

    /// The names of its permits' rules.
    package var rules: [[UInt8]] { permits.map(\.rule) }

    /// Whether it reports tokens that were used without asking.
    var isCharge: Bool { kind == .charge || wait == -1 }

    /// The call that takes this invocation back; nil if it is none that can be undone.
    var undo: NamedCall? {
        guard attempt != nil, kind != .undo else { return nil }
        var undo: NamedCall = self
        (undo.kind, undo.wait, undo.billsProgress) = (.undo, nil, false)
        return undo
    }

    /// What is left of this charge when an expiry has billed so much; nil if nothing is. Other calls stay as they are.
    func rest(after billed: [Int64]) -> NamedCall? {
        guard kind == .charge else { return self }
        guard billed.count == permits.count else { return nil }
        var rest: NamedCall = self
        for i in permits.indices { rest.permits[i].cost = max(0, permits[i].cost - billed[i]) }
        return rest.permits.contains { $0.cost > 0 } ? rest : nil
    }

    /// Whether one of its rules has not moved to the log.
    package func hasRuleAtOwners(in directory: RuleDirectory) -> Bool {
        permits.contains { permit in
            let place: Int? = directory.rules.place(ofRule: String(decoding: permit.rule, as: UTF8.self))
            return place.map { !directory.rules[$0].isInLog } ?? false
        }
    }

    /// The call under the node's rules; nil if they lack one of its rules or plans. `caller` stands for the client.
    package func request(in directory: RuleDirectory, caller: UInt64) -> PendingRequest? {
        guard let joint = resolved(in: directory, caller: caller) else { return nil }
        if kind == .undo, let idempotencyKey, let attempt {
            return Call(undoing: joint.permits, key: idempotencyKey, attempt: attempt).noted(note).request
        }
        var call = Call(joint)
        if let wait, let one = joint.permits.first {
            call =
                wait < 0
                ? Call(charging: one.cost, to: one.bucket, key: one.key)
                : Call(taking: one.cost, from: one.bucket, key: one.key, within: one.bucket.mayWait ? wait : 0)
        }
        return call.idempotent(by: idempotencyKey).attempted(as: attempt).noted(note).billingProgress(billsProgress)
            .relabelling(note).request
    }

    package func resolved(in directory: RuleDirectory, caller: UInt64) -> JointCall? {
        var resolved: [JointCall.Permit] = []
        for permit in permits {
            let (rule, key) = (permit.rule, permit.key)
            guard var bucket = directory.bucket(rule: rule.span.bytes, key: key.span.bytes) else { return nil }
            // An undo must work although the plan is gone.
            if permit.plan != .none, kind != .undo {
                guard bucket.isAccount, directory.policy(of: bucket)?.index(of: permit.plan) != nil else { return nil }
                bucket.plan = permit.plan
            }
            (bucket.listsLimits, bucket.isForRepeats) = (true, permit.isForRepeats)
            resolved.append(JointCall.Permit(bucket: bucket.with(permit.priority), key: key, cost: permit.cost))
        }
        guard case .reserve(let id, let life, _) = kind else { return JointCall(kind, permits: resolved) }
        return JointCall(.reserve(id: id, life: life, caller: caller), permits: resolved)
    }

    // MARK: Encoding

    func encode(into writer: inout ByteWriter) {
        switch kind {
        case .acquire: writer.write(UInt8(0))
        case .charge: writer.write(UInt8(3))
        case .reserve(let id, let life, _):
            writer.write(UInt8(1))
            writer.write(id)
            writer.write(varying: life)
        case .end(let id, let actual):
            writer.write(UInt8(actual.list == nil ? 2 : 4))
            writer.write(id)
            actual.encode(into: &writer)
        case .progress(let id, let used):
            writer.write(UInt8(used.list == nil ? 5 : 6))
            writer.write(id)
            used.encode(into: &writer)
        case .renew(let id):
            // A node of 0.6.0 takes this for a progress of 0, which changes nothing. The form below tells them apart.
            writer.write(UInt8(5))
            writer.write(id)
            ActualCosts.all(0).encode(into: &writer)
        case .undo: writer.write(UInt8(7))
        }
        writer.write(each: permits) { writer, permit in
            writer.write(counted: permit.rule)
            writer.write(counted: permit.key)
            writer.write(permit.plan.rawValue)
            writer.write(permit.priority == .critical)
            writer.write(varying: permit.cost)
            writer.write(permit.isForRepeats)
        }
        let hasMore: Bool = idempotencyKey != nil && (attempt != nil || note != nil || billsProgress)
        let isMarked: Bool = if case .renew = kind { true } else { billsProgress }
        writer.write(UInt8(idempotencyKey != nil ? (hasMore ? 2 : 1) : note != nil ? 4 : isMarked ? 3 : 0))
        idempotencyKey?.encode(into: &writer)
        if idempotencyKey == nil, note != nil { CallNote.write(note, into: &writer) }
        if hasMore {
            writer.write(attempt?.bits ?? 0)
            CallNote.write(note, into: &writer)
            writer.write(billsProgress)
        }
        if kind == .acquire, permits.count == 1 { writer.write(varying: (wait ?? -2) + 2) }
    }

    init(from reader: inout ByteReader) throws(DecodingFailure) {
        let tag: UInt8 = try reader.read()
        let id: UInt64 = [0, 3, 7].contains(tag) ? 0 : try reader.read()
        switch tag {
        case 0: kind = .acquire
        case 1 where id != 0:
            kind = .reserve(id: id, life: try reader.readVarying(upTo: JointCall.maximumClientLife), caller: 0)
        case 2 where id != 0, 4 where id != 0:
            kind = .end(id: id, actual: try ActualCosts(from: &reader, isList: tag == 4))
        case 3: kind = .charge
        case 5 where id != 0, 6 where id != 0:
            kind = .progress(id: id, used: try ActualCosts(from: &reader, isList: tag == 6))
        case 7: kind = .undo
        default: throw DecodingFailure("a call of kind \(tag) for the reservation \(id)")
        }
        for _ in 0..<(try reader.readCount(limit: NamedCall.maximumPermits, bytesEach: 18)) {
            permits.append(
                Permit(
                    rule: Array(try reader.readCounted(limit: Rule.maximumNameLength)),
                    key: Array(try reader.readCounted(limit: Rule.maximumKeyBytes)),
                    plan: PlanID(rawValue: try reader.read()), priority: try reader.readBool() ? .critical : .normal,
                    cost: try reader.readVarying(), isForRepeats: try reader.readBool()))
        }
        try readIdentity(from: &reader)
        if tag == 0, permits.count == 1, case let number = try reader.readVarying(upTo: Rule.maximumDelay + 2),
            number > 0
        {
            wait = number - 2
        }
        guard idempotencyKey != nil || !permits.contains(where: \.isForRepeats), attempt != nil || kind != .undo else {
            throw DecodingFailure("a repeat without an idempotency key, or an undo without an attempt")
        }
        guard permits.isEmpty == [2, 4, 5, 6].contains(tag), !permits.contains(where: \.key.isEmpty) else {
            throw DecodingFailure("a call of kind \(tag) with \(permits.count) permits, or with an empty key")
        }
    }

    private mutating func readIdentity(from reader: inout ByteReader) throws(DecodingFailure) {
        let form: UInt8 = try reader.read()
        if form == 4, case .end = kind, let labels = try CallNote.read(from: &reader) {
            note = labels
            return
        }
        guard form <= 3 else { throw DecodingFailure("an idempotency key of the form \(form)") }
        if form == 3, case .progress(let id, .all(0)) = kind {
            kind = .renew(id: id)
            return
        }
        billsProgress = form == 3
        if form == 1 || form == 2 { idempotencyKey = try IdempotencyKey(from: &reader) }
        guard form == 2 else { return }
        if case let bits = try reader.read(UInt32.self), bits != 0 { attempt = Attempt(random: UInt64(bits)) }
        (note, billsProgress) = try (CallNote.read(from: &reader), reader.readBool())
    }
}
