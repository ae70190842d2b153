extension Model {
    /// What the plans have counted in one window, and what has paid for each token.
    struct Bill: Equatable {
        struct Row: Equatable {
            var plan: String?
            /// The plan's quota when the key last had the plan; nil if it had none with this period.
            var limit: Int?
            var leftAt: Double?
            /// What the quota had paid by then under plans that the key has since gone back to.
            var preceding: Int = 0
            /// By what has paid for them: the quota, credits or nothing. A plan without any quota has only free ones.
            var included: Int = 0
            var fromCredits: Int = 0
            var overage: Int = 0
            var free: Int = 0

            var used: Int { included + fromCredits + overage + free }
        }

        /// Tokens of a plan that may still come back, and the credits among them.
        typealias Hold = (plan: String?, tokens: Int, credits: Int)

        /// The key's plan comes last, after the others in the order in which it has left them.
        private(set) var rows: [Row] = [Row()]

        func total(_ part: (Row) -> Int) -> Int { rows.reduce(0) { $0 + part($1) } }

        /// The tokens that take nothing of the present plan's quota, and do not count in its percentages.
        var exempt: Int { total { $0.free + ($0.leftAt == nil ? 0 : $0.overage) } }

        /// Gives the key a plan and a quota. If that has grown, it pays for the plan's overage.
        mutating func follow(_ plan: String?, limit: Int?, at now: Double) {
            rows[rows.count - 1].leftAt = now
            var row: Row = rows.first { $0.plan == plan } ?? Row(plan: plan)
            (row.limit, row.leftAt, row.preceding) = (limit, nil, 0)
            for i in rows.indices.drop(while: { rows[$0].plan != plan }) { rows[i].preceding += row.included }
            rows = rows.filter { $0.plan != plan && $0.used > 0 } + [row]
            pay(\.overage, ofRow: rows.count - 1)
        }

        /// Counts tokens under the present plan. Returns how many of the `credits` they have taken.
        @discardableResult
        mutating func count(_ tokens: Int, credits: Int = 0, isFree: Bool = false) -> Int {
            let last: Int = rows.count - 1
            let included: Int = isFree ? 0 : rows[last].limit == nil ? tokens : min(tokens, room(ofRow: last))
            let paid: Int = isFree ? 0 : min(credits, tokens - included)
            rows[last].included += included
            rows[last].fromCredits += paid
            if isFree { rows[last].free += tokens } else { rows[last].overage += tokens - included - paid }
            return paid
        }

        /// Counts a lost call under the present plan. Credits have `paid` for some of it, whatever the quota has left.
        mutating func replay(_ tokens: Int, paid: Int, isFree: Bool) {
            count(tokens - paid, isFree: isFree)
            rows[rows.count - 1].fromCredits += paid
            for i in rows.indices { pay(\.overage, ofRow: i) }
        }

        /// Takes tokens off their plan's row, or with nil, off the latest plans. Returns the credits among them.
        ///
        /// The last tokens go first: the overage, then the credits that these tokens have `paid`, and then the overage
        /// that was there `earlier`.
        mutating func takeOff(_ tokens: Int, of plan: String??, paid: Int, earlier: Int = 0, holds: [Hold])
            -> Int
        {
            let before: Int = total(\.fromCredits)
            var left: Int = tokens
            for i in rows.indices.filter({ .some(rows[$0].plan) == plan }) + rows.indices.reversed() {
                let held: Hold = held(inRow: i, by: holds)
                var part: Int = min(left, max(0, rows[i].used - held.tokens))
                left -= part
                let own: Int = max(0, min(paid - (before - total(\.fromCredits)), rows[i].fromCredits - held.credits))
                let order: [(WritableKeyPath<Row, Int>, Int)] =
                    [
                        (\.overage, max(0, rows[i].overage - earlier)), (\.fromCredits, own), (\.overage, .max),
                        (\.included, .max), (\.free, .max), (\.fromCredits, .max),
                    ]
                for (kind, most) in order {
                    let taken: Int = min(part, most, rows[i][keyPath: kind])
                    rows[i][keyPath: kind] -= taken
                    part -= taken
                }
            }
            return before - total(\.fromCredits)
        }

        /// Nothing else pays for tokens that a quota has room for. Returns the credits that go back.
        mutating func settle(holds: [Hold]) -> Int {
            let before: Int = total(\.fromCredits)
            for i in rows.indices {
                pay(\.overage, ofRow: i)
                pay(\.fromCredits, ofRow: i, keeping: held(inRow: i, by: holds).credits)
            }
            return before - total(\.fromCredits)
        }

        /// Replaces the usage. Held credits leave the bill, since their reservations keep them.
        mutating func set(used: Int, isFree: Bool, holds: [Hold]) {
            for i in rows.indices {
                let credits: Int = min(rows[i].fromCredits, held(inRow: i, by: holds).credits)
                rows[i].fromCredits -= credits
                rows[i].included += credits
            }
            let more: Int = used - total(\.used)
            _ = takeOff(max(0, -more), of: nil, paid: .max, holds: [])
            pay(\.overage, ofRow: rows.count - 1)
            count(max(0, more), isFree: isFree)
        }

        /// Lets a row's quota pay for such tokens.
        private mutating func pay(_ kind: WritableKeyPath<Row, Int>, ofRow i: Int, keeping kept: Int = 0) {
            let tokens: Int = max(0, min(room(ofRow: i), rows[i][keyPath: kind] - kept))
            rows[i][keyPath: kind] -= tokens
            rows[i].included += tokens
        }

        /// No quota is given twice: a row has what the earlier ones have left, unless later ones have used that.
        private func room(ofRow i: Int) -> Int {
            guard rows[i].limit != nil else { return 0 }
            let rooms: [Int] = rows.indices[i...].filter { $0 == i || rows[$0].included > 0 }.compactMap { k in
                let before: Int = rows[...k].reduce(rows[k].preceding) { $0 + $1.included }
                return rows[k].limit.map { $0 - min(before, total(\.included)) }
            }
            return max(0, rooms.min()!)
        }

        private func held(inRow i: Int, by holds: [Hold]) -> Hold {
            let own: [Hold] = holds.filter { $0.plan == rows[i].plan }
            return (rows[i].plan, own.reduce(0) { $0 + $1.tokens }, own.reduce(0) { $0 + $1.credits })
        }
    }
}
