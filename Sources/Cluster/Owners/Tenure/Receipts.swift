import MillraceHolders
import MillraceLimiterCore

/// The open reservations of a tenure that consist of several spans. Their holders have only a receipt
/// (docs/internals/proof.md, "Tokens that come back").
struct Receipts {
    /// No two open reservations of a bucket end at the same time.
    private struct Name: Hashable {
        var id: BucketID
        var receipt: Receipt
    }

    private var spans: [Name: [AxisSpan]] = [:]
    private var count = 0

    /// A range issues no receipt while its open ones have this many spans.
    static let maximumSpans = 16_384

    var hasRoom: Bool { count < Receipts.maximumSpans }

    /// Issues a receipt for one or more spans, which must be in ascending order.
    mutating func issue(for pieces: [AxisSpan], of id: BucketID) -> Receipt {
        let receipt = Receipt(length: pieces.reduce(0) { $0 + $1.length }, expiry: pieces[pieces.count - 1].end)
        spans[Name(id: id, receipt: receipt)] = pieces
        count += pieces.count
        return receipt
    }

    /// Ends a reservation, and returns its spans. The earliest ones count as used. An unknown receipt has none.
    mutating func redeem(_ receipt: Receipt, used: Int64, of id: BucketID) -> [SettledSpan] {
        let pieces = spans.removeValue(forKey: Name(id: id, receipt: receipt)) ?? []
        count -= pieces.count
        var left = used
        return pieces.map { piece in
            let used = min(left, piece.length)
            left -= used
            return SettledSpan(start: piece.start, end: piece.end, used: used)
        }
    }

    /// Forgets the reservations whose spans the axis has passed.
    mutating func expire(at axis: AxisTime) {
        guard count > 0 else { return }
        spans = spans.filter { $0.key.receipt.expiry > axis }
        count = spans.values.reduce(0) { $0 + $1.count }
    }
}
