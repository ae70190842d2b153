/// Stands for a reservation of several spans, which only its owner knows (docs/internals/proof.md, "Tokens that come
/// back").
///
/// Messages and holders have room for one span, so a receipt travels as the span from ``start`` to ``end``. That lies
/// before the beginning of the axis, where nobody can spend from it, not even a holder that knows no receipts.
package struct Receipt: Hashable, Sendable {
    /// The virtual time of all its spans, in nanoseconds.
    package let length: Int64
    /// The end of its last span.
    package let expiry: AxisTime

    package init(length: Int64, expiry: AxisTime) {
        self.length = length
        self.expiry = expiry
    }

    /// The receipt that travels as this span; nil if that is a span of the axis.
    package init?(start: AxisTime, end: AxisTime) {
        guard end.ns < 0 else { return nil }
        self.init(length: end - start, expiry: end - AxisTime.never.ns)
    }

    package var start: AxisTime { end - length }
    package var end: AxisTime { expiry + AxisTime.never.ns }
}
