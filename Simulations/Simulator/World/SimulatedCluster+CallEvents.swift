import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

/// Books the spans that calls hold and return inside a runtime.
extension SimulatedCluster {
    /// Call it before the admissions of the same event are booked, since they may use what has come back. Returns the
    /// events for ``finishBooking(_:at:)``. `isAdmittedHere` says whether this event's owner has admitted to a bucket.
    func beginBooking(
        _ events: [CallEvent], at place: Int, isAdmittedHere: (BucketID) -> Bool = { _ in false }
    ) -> [CallEvent] {
        var (later, unbooked): ([CallEvent], [AxisTime]) = ([], [])
        for event in events {
            switch event {
            case .took(let taken, let i, let bucket) where isInBooks(bucket):
                later.append(event)
                noteRefundable(taken, permit: i, at: place)
                guard let span = taken.span else { continue }
                hold(span, of: bucket.id)
                if taken.admission == nil || isAdmittedHere(bucket.id) { unbooked.append(span.end) }
            case .settled(let span, let used, let bucket, let reservation, let isReported) where isInBooks(bucket):
                if let gatherer = gatherers[reservation], gatherer.place == place, used < gatherer.mustStaySpent {
                    failures.append("reservation \(reservation) has returned tokens that its caller may have used")
                }
                settle(span, used: bucket.time(of: used)!, of: bucket, isReported: isReported)
                if unbooked.contains(span.end) { later.append(event) } else { finishBooking([event], at: place) }
            case .took, .settled: continue
            }
        }
        return later
    }

    /// Call it after those admissions, and before callers get their answers.
    func finishBooking(_ events: [CallEvent], at place: Int) {
        for event in events {
            switch event {
            case .took(let taken, let i, let bucket):
                guard trace.keeps, let gatherer = gatherers[taken.number], !gatherer.isAnswered else { continue }
                // A client that has lost its node asks again by itself.
                guard gatherer.place == place || gatherer.details[i] == nil else { continue }
                gatherer.details[i] = admissionFields(taken, bucket.id, cost: gatherer.permits[i].cost)
            case .settled(let span, let used, let bucket, _, _):
                let rest: Int64 = span.time - bucket.time(of: used)!
                guard rest > 0, let book = books.place(of: bucket.id) else { continue }
                let number: Int = books.nextAdmission()
                books.ledgers[book].returned(rest, at: time, number: number)
            }
        }
    }

    /// Submits a call on its caller's thread.
    func submit(_ call: Call, to store: TableStore, now: ClockTime) -> Submission {
        let submission: Submission = store.submit(call, drift: parameters.drift, now: now)
        for (span, bucket) in store.spentSpans.takeAll() where call.request.joint != nil && isInBooks(bucket) {
            hold(span, of: bucket.id)
            settle(span, used: span.time, of: bucket, isReported: store.table.isSettled(span, of: bucket.id))
        }
        return submission
    }

    /// Tokens without a span come back as a number. All of them may, until their caller hears that it has them.
    private func noteRefundable(_ taken: Holder.Decided, permit i: Int, at place: Int) {
        guard let gatherer = gatherers[taken.number] else { return }
        if taken.span == nil { allowRefund(gatherer.permits[i].cost, to: gatherer.permits[i].bucket) }
        if !gatherer.isAnswered, gatherer.place == place || gatherer.isRefundable[i] == nil {
            gatherer.isRefundable[i] = taken.span == nil
        }
    }

    /// A negative number takes that back.
    func allowRefund(_ tokens: Int64, to bucket: RequestedBucket) {
        let time: Int64 = tokens.signum() * bucket.time(of: abs(tokens))!
        for invariant in ofAdmissions { invariant.callerGivesBack(time, to: bucket.id, self) }
    }

    private func isInBooks(_ bucket: RequestedBucket) -> Bool {
        scriptAnswers == nil && !quotaCallers.buckets.contains(bucket.id)
    }

    private func hold(_ span: HeldSpan, of id: BucketID) {
        if span.receipt != nil { marks.reach(.receipt) }
        for invariant in ofAdmissions { invariant.holderKeeps(span, of: id, self) }
    }

    private func settle(_ span: HeldSpan, used: Int64, of bucket: RequestedBucket, isReported: Bool) {
        if used < span.time { books.tokensComeBack(to: bucket.id) }
        guard used < span.time || isReported else { return }
        for invariant in ofAdmissions { invariant.holderSettled(span, used: used, of: bucket, self) }
    }
}
