import MillraceLimiterCore
import MillraceSimulator

/// The bill of a meter beside the calls that its service was told had passed. All figures are tokens.
package struct BillCheck: Equatable, Sendable {
    package let rule: String
    /// For a reservation, what its work has used.
    package private(set) var admitted: Int64
    /// Nil if the bill could not be read.
    package private(set) var billed: Int64?
    /// The differences of all keys, each without its sign.
    package private(set) var wronglyBilled: Int64

    init(of rule: String, _ bill: [String: Int64]?, requests: [SeenRequest]) {
        var used: [String: Int64] = [:]
        for request in requests where request.outcome == .admitted && request.workEnd == nil && request.rule == rule {
            used[request.key] = (Amount(used[request.key] ?? 0) + (request.used ?? request.cost)).value
        }
        func sum(_ tokens: some Sequence<Int64>) -> Int64 { tokens.reduce(Amount.zero) { $0 + $1 }.value }
        (self.rule, admitted, billed) = (rule, sum(used.values), bill.map { sum($0.values) })
        wronglyBilled = bill.map { sum(used.merging($0) { abs($0 - $1) }.values) } ?? 0
    }

    /// Adds the tokens of another run.
    mutating func add(_ other: BillCheck) {
        admitted = (Amount(admitted) + other.admitted).value
        billed = billed.flatMap { own in other.billed.map { (Amount(own) + $0).value } }
        wronglyBilled = (Amount(wronglyBilled) + other.wronglyBilled).value
    }

    var isExact: Bool { billed != nil && wronglyBilled == 0 }

    var sentence: String {
        let tokens: String = Figures.count(Int(admitted), "token")
        guard let billed else {
            return "The bill of \(rule) is unknown: the cluster is down, or has dropped old windows."
        }
        guard wronglyBilled > 0 else { return "The bill of \(rule) equals the calls: \(tokens)." }
        return "The bill of \(rule) is wrong by \(Figures.grouped(wronglyBilled)): it has \(Figures.grouped(billed)), "
            + "and the calls have used \(tokens)."
    }
}
