/// `INCRBY`, and the scripts that add to a counter and look after its expiry.
package struct Addition: Hashable, Sendable {
    /// When the addition sets the expiry, and what else is special about it.
    package enum Style: UInt8, Sendable {
        /// It always sets the expiry.
        case always
        /// The counter was 0 or missing.
        case fromZero
        /// The key was missing.
        case ifNew
        /// The key had no expiry.
        case ifLasting
        /// A key without an expiry starts from 0, and gets one.
        case restartsLasting
        /// The same, and any other key gets it too.
        case restartsAndRenews
        /// It adds only to a key that exists.
        case onlyIfPresent
        /// A counter of 0 or less starts anew. Any other does not pass the limit.
        case upToLimit
        /// As ``fromZero``, and also above the limit.
        case renewsAboveLimit
        /// The same, but the time doubles with each further step above the limit.
        case doublesAboveLimit
    }

    package var amount: Int64
    package var expiry: PlainCommand.Expiry
    package var style: Style
    package var limit: Int64

    package init(_ amount: Int64, _ expiry: PlainCommand.Expiry = .kept, _ style: Style = .always, limit: Int64 = 0) {
        (self.amount, self.expiry, self.style, self.limit) = (amount, expiry, style, max(0, limit))
    }

    /// The counter and its expiry afterwards, and whether it has started anew; nil if nothing is added.
    package func applied(
        to old: Int64?, expires: Bool
    ) throws(PlainFailure) -> (total: Int64, expiry: PlainCommand.Expiry, isNew: Bool)? {
        let restarts: Bool =
            switch style {
            case .restartsLasting, .restartsAndRenews: !expires
            case .upToLimit: old ?? 0 <= 0
            default: old == nil
            }
        let (total, overflow) = (restarts ? 0 : old ?? 0).addingReportingOverflow(amount)
        if style == .onlyIfPresent && restarts || style == .upToLimit && !restarts && (overflow || total > limit) {
            return nil
        }
        if overflow { throw .overflow }
        if style == .doublesAboveLimit, total != amount, total > limit, case .after(let time) = expiry {
            let doublings = Int(min(64, Double(total) - Double(limit) - 1))
            let longer = Double(sign: .plus, exponent: doublings, significand: Double(time))
            return (total, .after(Int64(saturating: min(longer, 0x1p53 - 1))), false)
        }
        let renews: Bool =
            switch style {
            case .always, .restartsAndRenews, .onlyIfPresent: true
            case .fromZero, .doublesAboveLimit: total == amount
            case .ifNew, .restartsLasting, .upToLimit: restarts
            case .ifLasting: !expires
            case .renewsAboveLimit: total == amount || total > limit
            }
        return (total, renews ? expiry : .kept, restarts)
    }
}
