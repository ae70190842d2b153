import MillraceBasics
import MillraceJudge
import MillraceLimiterCore

extension UsualCall {
    /// What the judge would do differently; nil if nothing. Debug builds ask before each call is counted.
    func difference(
        fromJudgeOf request: AccountRequest, _ books: Books, _ calls: borrowing CallMemory, drift: DriftBound
    ) -> String? {
        var accounts: [Account] = [books.load(request.account, under: request.limits)]
        let oldCredits: Int64 = accounts[0].credits
        let permit: Permit = calls.permit(for: request, of: accounts[0], at: books.now)
        let ruling: Ruling = Judge(at: books.now, drift: drift).decide([permit], isAlone: true, on: &accounts).rulings[
            0]
        let own: AccountAnswer = answer(to: request, at: books.clock)
        guard own == ruling.answer else { return "it answers \(own), and the judge \(ruling.answer)" }
        guard isNewKey == ruling.isNew else { return "it needs another part of the budget" }

        let account: Account = accounts[0]
        guard paid == oldCredits - account.credits else { return "it spends other credits" }
        for (count, window) in zip(counts, ruling.windows) {
            let tally: Tally = account[counter: window.terms.id]
            guard count.counterAfter == tally.counter else { return "it leaves another counter" }
            guard count.newBill == nil || count.newBill == tally.ownBill else { return "it leaves another bill" }
        }
        var changesRows: Bool = false
        account.forEachChangedPart { if $0 == .kept || $0 == .splits { changesRows = true } }
        guard !changesRows else { return "it misses a change of rows" }

        var judged = Receipt(time: books.now.time)
        judged.add(ruling, at: books.now)
        guard receipt(for: request, at: books.now.time) == judged else { return "it has another receipt" }
        return hasLine(ofJudged: account, for: request, books) ? nil : "it has another line"
    }

    private func hasLine(ofJudged account: Account, for request: AccountRequest, _ books: Books) -> Bool {
        guard account.policy?.journal != nil else { return true }
        var judged: Books = books
        judged.journal = Journal()
        var own: Books = judged
        addLine(of: request, to: &own)
        judged.addLines(of: account, Journal.Cause(.call, note: request.note))
        let bytes: [[UInt8]] = [judged.journal, own.journal].map { journal in
            var writer = ByteWriter()
            journal.encode(into: &writer)
            return writer.bytes
        }
        return bytes[0] == bytes[1]
    }
}
