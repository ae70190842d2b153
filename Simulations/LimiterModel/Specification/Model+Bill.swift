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
            /// By what has paid for them: the quota, credits or nothing. Without a quota in this period, they are free.
            var included: Int = 0
            var fromCredits: Int = 0
            var overage: Int = 0
            var free: Int = 0
            /// The included tokens that were overage until the limit rose.
            var forgiven: Int = 0
            /// The credits from before that. The room that the higher limit has made does not pay for them.
            var settledCredits: Int { stretches.last!.earlierCredits }
            /// Within a stretch, the quota pays first, then credits, and the rest is overage.
            fileprivate var stretches: [Stretch] = [Stretch(start: -.infinity)]

            var used: Int { included + fromCredits + overage + free }

            /// A higher limit begins a stretch, and so do credits that pay on top of overage.
            fileprivate mutating func beginStretch(at now: Double, credits: Int, wasFree: Bool) {
                stretches[stretches.count - 1].wasFree = wasFree
                stretches.append(Stretch(start: now, earlierOverage: overage + forgiven, earlierCredits: credits))
            }

            /// No stretch has more before it than the row has.
            fileprivate mutating func trimStretches() {
                for i in stretches.indices {
                    stretches[i].earlierOverage = min(stretches[i].earlierOverage, overage + forgiven)
                    stretches[i].earlierCredits = min(stretches[i].earlierCredits, fromCredits)
                }
            }
        }

        /// A part of a row's time, and what the row had before it. Forgiven tokens count as overage here.
        fileprivate struct Stretch: Equatable {
            var start: Double
            var earlierOverage: Int = 0
            var earlierCredits: Int = 0
            /// Whether the plan had no quota in it; nil for the last one.
            var wasFree: Bool?
        }

        /// Tokens of a plan that may still come back, and the credits among them.
        typealias Hold = (plan: String?, tokens: Int, credits: Int)

        /// The plan that has counted a call, and when.
        typealias Origin = (plan: String?, time: Double)

        /// The key's plan comes last, after the others in the order in which it has left them.
        private(set) var rows: [Row] = [Row()]
        /// The grants that the last row's limit has.
        private var granted: Int = 0

        func total(_ part: (Row) -> Int) -> Int { rows.reduce(0) { $0 + part($1) } }

        /// The tokens that take nothing of the present plan's quota, and do not count in its percentages.
        var exempt: Int { total { $0.free + ($0.leftAt == nil ? 0 : $0.overage) } }

        /// Gives the key a plan and a quota, which includes all grants. No credits move.
        mutating func follow(_ plan: String?, limit: Int?, granted all: Int, at now: Double) {
            let (grant, returns): (Int, Bool) = (all - granted, plan != rows.last!.plan)
            granted = all
            rows[rows.count - 1].leftAt = now
            var row: Row = rows.first { $0.plan == plan } ?? Row(plan: plan)
            (row.leftAt, row.preceding) = (nil, 0)
            for i in rows.indices.drop(while: { rows[$0].plan != plan }) { rows[i].preceding += row.included }
            if row.used == 0 { row = Row(plan: plan, limit: limit) }
            rows = rows.filter { $0.plan != plan && $0.used > 0 } + [row]
            let last: Int = rows.count - 1
            pay(\.overage, ofRow: last)
            let roomBefore: Int = room(ofRow: last)

            // A higher limit forgives overage, and a lower one takes back only that.
            rows[last].limit = limit.map { $0 - grant }
            rows[last].forgiven += pay(\.overage, ofRow: last, isFinal: false)
            if let new = rows[last].limit {
                let back: Int = max(0, min(rows[last].forgiven, (row.limit ?? .max) - new, total(\.included) - new))
                rows[last].forgiven -= back
                rows[last].included -= back
                rows[last].overage += back
            }
            // A grant pays for good, also if the quota has paid for more than it has now.
            rows[last].limit = limit
            if limit != nil {
                let rest: Int = max(0, grant - pay(\.overage, ofRow: last))
                let paid: Int = min(rest, rows[last].overage)
                rows[last].overage -= paid
                rows[last].included += paid
                rows[last].forgiven -= min(rest - paid, rows[last].forgiven)
                rows[last].trimStretches()
            }
            if returns, total(\.included) > limit ?? .max { rows[last].forgiven = 0 }

            guard (row.limit == nil) != (limit == nil) || limit ?? 0 > row.limit ?? 0 else { return }
            let credits: Int = max(rows[last].settledCredits, row.fromCredits - roomBefore)
            rows[last].beginStretch(at: now, credits: credits, wasFree: row.limit == nil)
        }

        /// Counts tokens under the present plan. Returns how many of the `credits` they have taken.
        @discardableResult
        mutating func count(_ tokens: Int, credits: Int = 0, at now: Double) -> Int {
            let (last, row): (Int, Row) = (rows.count - 1, rows.last!)
            if min(tokens, credits, row.overage) > 0, row.limit != nil,
                row.overage + row.forgiven != row.stretches.last!.earlierOverage
            {
                rows[last].beginStretch(at: now, credits: row.fromCredits, wasFree: false)
            }
            return count(tokens, credits: credits, inRow: last)
        }

        /// Counts a late commit in the row of its reservation. Returns how many of the `credits` it has taken.
        mutating func count(late tokens: Int, of part: Reservation, limit: Int?, credits: Int) -> Int {
            rows.removeAll { $0.used == 0 && $0.leftAt != nil }
            if !rows.contains(where: { $0.plan == part.plan }) {
                let place: Int = rows.firstIndex { $0.leftAt ?? .infinity > part.takenAt }!
                rows.insert(Row(plan: part.plan, limit: limit, leftAt: part.takenAt), at: place)
            }
            return count(tokens, credits: credits, inRow: rows.firstIndex { $0.plan == part.plan }!)
        }

        @discardableResult
        private mutating func count(_ tokens: Int, credits: Int, inRow i: Int) -> Int {
            guard rows[i].limit != nil else {
                rows[i].free += tokens
                return 0
            }
            let included: Int = min(tokens, room(ofRow: i))
            let paid: Int = min(credits, tokens - included)
            rows[i].included += included
            rows[i].fromCredits += paid
            rows[i].overage += tokens - included - paid
            return paid
        }

        /// Counts a lost call under the present plan. Credits have `paid` for some of it, whatever the quota has left.
        mutating func replay(_ tokens: Int, paid: Int) {
            count(tokens - paid, credits: 0, inRow: rows.count - 1)
            rows[rows.count - 1].fromCredits += paid
            for i in rows.indices { pay(\.overage, ofRow: i) }
        }

        /// Takes a call's tokens off its plan's row, or with nil, a refund off the latest plans. Returns the credits
        /// among them. A call has `paid` so many, and a refund may return so many.
        mutating func takeOff(_ tokens: Int, of call: Origin?, paid: Int, holds: [Hold]) -> Int {
            let before: Int = total(\.fromCredits)
            var left: Int = tokens
            let own: [Int] = rows.indices.filter { .some(rows[$0].plan) == call.map(\.plan) }
            for i in own + rows.indices.reversed().filter({ !own.contains($0) }) {
                let held: Hold = held(inRow: i, by: holds)
                let part: Int = min(left, max(0, rows[i].used - held.tokens))
                left -= part
                takeOff(
                    part, countedAt: call?.time, paid: paid - (before - total(\.fromCredits)), held: held.credits,
                    fromRow: i)
            }
            return before - total(\.fromCredits)
        }

        /// The overage that has arisen since the call goes first, then the credits that were spent since, and then
        /// what the quota has paid.
        private mutating func takeOff(_ tokens: Int, countedAt time: Double?, paid: Int, held: Int, fromRow i: Int) {
            let old: Row = rows[i]
            let place: Int = time.map { time in old.stretches.lastIndex { $0.start <= time }! } ?? 0
            let stretch: Stretch = old.stretches[place]
            let wasFree: Bool = time != nil && stretch.wasFree ?? (old.limit == nil)
            let since: Int = old.overage + old.forgiven - stretch.earlierOverage
            let credits: Int = time == nil ? paid : max(paid, old.fromCredits - held - stretch.earlierCredits)
            let order: [(kind: WritableKeyPath<Row, Int>, most: Int)] = [
                (\.free, wasFree ? .max : 0), (\.overage, since), (\.forgiven, since - old.overage),
                (\.fromCredits, min(credits, old.fromCredits - held)), (\.included, old.included - old.forgiven),
                (\.free, .max), (\.overage, .max), (\.forgiven, .max), (\.fromCredits, .max),
            ]
            var left: Int = tokens
            for (kind, most) in order {
                let taken: Int = max(0, min(left, most, rows[i][keyPath: kind]))
                rows[i][keyPath: kind] -= taken
                if kind == \.forgiven { rows[i].included -= taken }
                left -= taken
            }
            for later in old.stretches.indices where time != nil && later > place {
                let overage: Int = old.overage + old.forgiven - rows[i].overage - rows[i].forgiven
                rows[i].stretches[later].earlierOverage = max(
                    stretch.earlierOverage, old.stretches[later].earlierOverage - overage)
                rows[i].stretches[later].earlierCredits = max(
                    stretch.earlierCredits,
                    old.stretches[later].earlierCredits - (old.fromCredits - rows[i].fromCredits))
            }
            rows[i].trimStretches()
        }

        /// Nothing else pays for tokens that a quota has room for. Returns the credits that go back.
        mutating func settle(holds: [Hold]) -> Int {
            let before: Int = total(\.fromCredits)
            for i in rows.indices {
                pay(\.overage, ofRow: i)
                pay(\.fromCredits, ofRow: i, keeping: held(inRow: i, by: holds).credits + rows[i].settledCredits)
            }
            return before - total(\.fromCredits)
        }

        /// Replaces the usage. Held credits leave the bill, since their reservations keep them.
        mutating func set(used: Int, holds: [Hold]) {
            for i in rows.indices {
                let credits: Int = min(rows[i].fromCredits, held(inRow: i, by: holds).credits)
                rows[i].fromCredits -= credits
                rows[i].included += credits
            }
            let more: Int = used - total(\.used)
            _ = takeOff(max(0, -more), of: nil, paid: .max, holds: [])
            pay(\.overage, ofRow: rows.count - 1)
            count(max(0, more), credits: 0, inRow: rows.count - 1)
        }

        /// Says what has paid for the window's usage. The last row takes the difference, and its quota pays for the
        /// overage that it has room for.
        mutating func set(_ payers: Payers, at now: Double) {
            let (last, old): (Int, Row) = (rows.count - 1, rows.last!)
            let limited: Int = old.used - old.free
            let credits: Int = max(0, min(limited, payers.credits - total(\.fromCredits) + old.fromCredits))
            let overage: Int = max(0, min(limited - credits, payers.overage - total(\.overage) + old.overage))
            guard credits != old.fromCredits || overage != old.overage else { return }
            rows[last] = Row(
                plan: old.plan, limit: old.limit, included: limited - credits - overage, fromCredits: credits,
                overage: overage, free: old.free)
            pay(\.overage, ofRow: last)
            if credits > 0 { rows[last].beginStretch(at: now, credits: credits, wasFree: false) }
        }

        /// Lets a row's quota pay for such tokens, and returns their number.
        @discardableResult
        private mutating func pay(
            _ kind: WritableKeyPath<Row, Int>, ofRow i: Int, keeping kept: Int = 0, isFinal: Bool = true
        ) -> Int {
            let tokens: Int = max(0, min(room(ofRow: i), rows[i][keyPath: kind] - kept))
            rows[i][keyPath: kind] -= tokens
            rows[i].included += tokens
            if isFinal { rows[i].trimStretches() }
            return tokens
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
