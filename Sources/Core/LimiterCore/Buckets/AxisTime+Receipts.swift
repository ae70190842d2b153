// A receipt stands for a reservation that consists of several spans, which only its owner knows. It travels and is
// settled like one span of their total length. But it lies before the beginning of the axis, so nobody can spend from
// it (docs/internals/proof.md, "Tokens that come back").

extension AxisTime {
    /// The end of the receipt for a reservation whose last span ends at this time.
    package var receipt: AxisTime { self + AxisTime.never.ns }

    /// Whether this time is the end of a receipt.
    package var isReceipt: Bool { ns < 0 }

    /// The expiry time of the span or receipt that ends here.
    package var expiry: AxisTime { isReceipt ? self - AxisTime.never.ns : self }
}
