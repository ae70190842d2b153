extension Model {
    /// What a key has used of its rate. Tokens drain in the order in which they were spent. Those of a call that waits
    /// are spent when its turn comes.
    struct Bucket: Equatable {
        private struct Turn: Equatable {
            var id: Int?
            var tokens: Double
            var dueIn: Double
        }

        private var spent: Double = 0
        /// In the order of their times.
        private var turns: [Turn] = []
        /// The tokens that were refused while calls waited, less those that calls have given up since.
        private var refused: Double = 0
        /// The tokens that the rate may have refused too, before their block was in the log.
        var mayHaveRefused: Double = 0
        /// The rate in force, and the plan that it belongs to.
        private(set) var perSecond: Double = 0
        private(set) var burst: Int = 0
        var plan: String?
        /// For each reservation, how many tokens must still drain until its own are gone.
        private var ends: [Int: Double] = [:]

        var used: Double { turns.reduce(spent) { $0 + $1.tokens } }
        var hasTurns: Bool { !turns.isEmpty }

        /// Under another rate, the tokens of all turns count as spent.
        mutating func follow(_ limits: Limits) {
            guard let rate = limits.rate else { return }
            while rate.perSecond != perSecond, hasTurns { spend(turns.removeFirst()) }
            (perSecond, burst, plan) = (rate.perSecond, rate.burst, limits.plan)
        }

        mutating func drain(for seconds: Double) {
            let step: Double = min(seconds, turns.first?.dueIn ?? .infinity)
            let drained: Double = step * perSecond
            (spent, ends) = (max(0, spent - drained), ends.mapValues { max(0, $0 - drained) })
            for i in turns.indices { turns[i].dueIn -= step }
            while turns.first?.dueIn == 0 { spend(turns.removeFirst()) }
            if step < seconds { drain(for: seconds - step) }
        }

        mutating func take(_ tokens: Int, reserving id: Int?, dueIn: Double = 0) {
            let turn = Turn(id: id, tokens: Double(tokens), dueIn: dueIn)
            if !hasTurns { (refused, mayHaveRefused) = (0, 0) }
            if dueIn > 0 { turns.insert(turn, at: turns.count { $0.dueIn <= dueIn }) } else { spend(turn) }
        }

        private mutating func spend(_ turn: Turn) {
            spent = max(0, spent + turn.tokens)
            if let id = turn.id { ends[id] = spent }
        }

        mutating func refuse(_ tokens: Int) { if hasTurns { refused += Double(tokens) } }

        /// What it would have used if the refused calls had the turns; nil if nobody waits.
        var usedByRefused: Double? { hasTurns ? spent + refused : nil }

        /// Takes back a turn, or as much of a reservation's rest as has not drained.
        mutating func giveBack(_ rest: Int, ofReservation id: Int) {
            if let at = turns.firstIndex(where: { $0.id == id }) {
                refused = max(0, refused - turns.remove(at: at).tokens)
                return
            }
            guard let end = ends.removeValue(forKey: id) else { return }
            let back: Double = min(Double(rest), end)
            (spent, ends) = (spent - back, ends.mapValues { $0 > end ? $0 - back : $0 })
        }

        /// For how long nothing drains before so many tokens have.
        func idleTime(untilDrained tokens: Double, extra: Double) -> Double {
            var (drained, idle): (Double, Double) = (max(0, spent + extra), 0)
            for turn in turns where drained < tokens {
                (idle, drained) = (max(idle, turn.dueIn - drained / perSecond), drained + turn.tokens)
            }
            return idle
        }

        /// The waits after which `cost` more tokens fit, so that all turns keep their times and stay within the rate.
        /// The last one is behind them all. `extra` more tokens count as spent, and turns may lack `leeway` seconds.
        func freeTurns(for cost: Int, extra: Double = 0, leeway: Double = 0) -> [Double] {
            // Ends count the tokens that must drain from now on.
            var (end, waits): (Double, [Double]) = (max(0, spent + extra), [])
            for i in 0...turns.count {
                if hasRoom(turns[i...], toMove: end, to: end + Double(cost) - leeway * perSecond) {
                    waits.append(max(0, end + Double(cost - burst)) / perSecond)
                }
                if i < turns.count { end = max(end, turns[i].dueIn * perSecond) + turns[i].tokens }
            }
            return waits
        }

        /// Whether turns stay within the burst if the usage before them ends later.
        private func hasRoom(_ turns: ArraySlice<Turn>, toMove old: Double, to new: Double) -> Bool {
            var (old, new): (Double, Double) = (old, new - 1e-9)
            for turn in turns {
                let due: Double = turn.dueIn * perSecond
                guard new > max(old, due) else { break }
                (old, new) = (max(old, due) + turn.tokens, new + turn.tokens)
                if new > due + Double(burst) { return false }
            }
            return true
        }

        mutating func reset() { (spent, turns, ends) = (0, [], [:]) }
    }
}
