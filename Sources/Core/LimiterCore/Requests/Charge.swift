/// The charge for tokens that were used before anybody asked, such as those of a language model's answer.
///
///     switch path.charge(812, to: bucket, key: key, drift: directory.drift, now: path.clock()) {
///     case .paid(let decision): …                    // an allowance had enough
///     case .owed(let request): submit(request)       // the owner charges the bucket, and answers like any request
///     }
public enum Charge: Sendable {
    case paid(Decision)
    case owed(PendingRequest)
}

extension AllowanceStore {
    /// Charges a bucket for `cost` tokens: from an allowance if that is possible, or else with a request to the owner.
    ///
    /// The request is only refused if the debt would be too large (``BucketTerms/maximumDebt``). The decision's `dueIn`
    /// says when the debt is paid; nobody has to wait for that.
    public func charge(
        _ cost: Int64, to bucket: RequestedBucket, key: [UInt8], drift: DriftBound, now: ClockTime
    ) -> Charge {
        // Debt applies to the whole bucket, including the part for critical requests.
        let bucket = bucket.with(.critical)
        if let (held, decision) = hold(bucket, key: key, cost: cost, drift: drift, now: now) {
            var tokens = held
            tokens.purpose = .charge
            tokens.settle(used: cost, on: self, drift: drift, now: now)
            return .paid(decision)
        }
        return .owed(
            PendingRequest(
                bucket: bucket, key: key, cost: cost, purpose: .charge, maximumWait: bucket.terms.maximumDebt, number: 0
            )
        )
    }
}
