package import MillraceLimiterCore

/// A reservation that the log has just ended. Its rates do not have their rest yet.
public struct EndedReservation: Hashable, Sendable {
    package var reserved: Reserved
    package var actual: ActualCosts
    /// One for each number in ``actual``.
    package var results: [Result] = []

    /// What its caller is told about one actual cost, and the repeats of that call.
    public struct Result: Hashable, Sendable {
        /// The reserved tokens, less the unused ones that have gone back nowhere.
        package var tokens: Int64
        /// See ``JointAnswer/isAfterFinalBill``.
        package var isAfterFinalBill: Bool = false

        package init(tokens: Int64) { self.tokens = tokens }

        package init(firstResult: UInt64) {
            (tokens, isAfterFinalBill) = (Int64(firstResult & ~Result.flag), firstResult & Result.flag != 0)
        }

        /// See ``AccountAnswer/firstResult``.
        package var firstResult: UInt64 { UInt64(tokens) | (isAfterFinalBill ? Result.flag : 0) }

        private static let flag: UInt64 = 1 << 63
    }

    /// A turn that was given up. It is kept like a reservation, and has used nothing.
    package init(turn: Reserved) { (reserved, actual) = (turn, .all(0)) }

    package init(_ reserved: Reserved, actual: ActualCosts, results: [Result]) {
        (self.reserved, self.actual, self.results) = (reserved, actual, results)
    }
}

extension EndedReservation.Result {
    /// The results of a reservation whose rest can go back. An erased key never uses too many: its caller would charge
    /// the rest, and so bring the name back.
    package static func all(of reserved: Reserved, actual: ActualCosts) -> [Self] {
        let parts: [Reserved.Part] = reserved.parts
        let held: [Int64] = parts.indices.map { max(parts[$0].cost, parts[$0].isErased ? actual[$0] : 0) }
        let largest: Int64 = parts.contains(where: \.isErased) ? held.reduce(reserved.cost, max) : reserved.cost
        return all(holding: held, largest: largest, actual: actual)
    }

    /// The results for permits that hold these tokens, if their rest can go back. `largest` is the largest cost that
    /// was asked for.
    ///
    /// One number for all permits has one result: that of the first permit that has used too many, or else that of the
    /// largest. A permit that a shadow rule has refused holds nothing, and never uses too many.
    package static func all(holding held: [Int64], largest: Int64, actual: ActualCosts) -> [Self] {
        switch actual {
        case .all(let used): [Self(tokens: held.first { $0 > 0 && $0 < used } ?? largest)]
        case .each(let list): zip(held, list).map { Self(tokens: $0 > 0 ? $0 : $1) }
        }
    }
}
