import MillraceHolders
import MillraceLimiterCore
import Testing

@testable import MillraceOwners

/// Reservations that consist of several spans.
@Suite struct ReceiptsTests {
    private let id = BucketID(high: 1, low: 7)

    private func pieces(_ count: Int) -> [AxisSpan] {
        (0..<Int64(count)).map { AxisSpan(start: AxisTime(ns: 20 * $0), end: AxisTime(ns: 20 * $0 + 10)) }
    }

    @Test func aReceiptIsRedeemedOnce() {
        var receipts = Receipts()
        let receipt = receipts.issue(for: pieces(3), of: id)
        #expect(receipt.length == 30 && Receipt(start: receipt.start, end: receipt.end) == receipt)
        #expect(Receipt(start: AxisTime(ns: 0), end: AxisTime(ns: 30)) == nil)
        let spans = [BucketID(high: 2, low: 7), id, id].map { receipts.redeem(receipt, used: 13, of: $0).map(\.used) }
        #expect(spans == [[], [10, 3, 0], []])
    }

    @Test func roomComesWithTheAxis() {
        var receipts = Receipts()
        _ = receipts.issue(for: pieces(Receipts.maximumSpans - 1), of: id)
        #expect(receipts.hasRoom)
        _ = receipts.issue(for: pieces(1), of: id)
        receipts.expire(at: AxisTime(ns: 9))
        #expect(!receipts.hasRoom)
        receipts.expire(at: AxisTime(ns: 10))
        #expect(receipts.hasRoom)
    }

    /// A part of a receipt could be the whole receipt of another client.
    @Test func aClientReturnsOnlyItsWholeReceipt() {
        var (receipts, lent) = (Receipts(), LentSpans())
        let issued = receipts.issue(for: pieces(3), of: id)
        let receipt = AxisSpan(start: issued.start, end: issued.end)
        for span in [receipt] + pieces(1) { lent.add(span, of: id, at: AxisTime(ns: 5)) }
        let part = AxisSpan(start: receipt.start, end: receipt.end - 1)
        let taken = [part, receipt, receipt].map { lent.takeBack($0, of: id) }
        #expect(taken == [false, true, false])
    }
}
