extension Model {
    /// What a key has used of its rate. Tokens drain in the order in which they were taken.
    struct Bucket: Equatable {
        /// A call that waits. Its tokens are used already.
        struct Turn: Equatable {
            fileprivate var id: Int?
            fileprivate var tokens: Int
            fileprivate var burst: Int
            fileprivate(set) var dueIn: Double
            /// Whether its caller has left while a later turn waits.
            fileprivate(set) var isDead: Bool = false
        }

        private(set) var used: Double = 0
        private(set) var turns: [Turn] = []
        /// The rate in force, and the plan that it belongs to.
        private(set) var perSecond: Double = 0
        private(set) var burst: Int = 0
        var plan: String?
        /// For each reservation, how many tokens must still drain until its own are gone.
        private var ends: [Int: Double] = [:]

        /// Under another rate, the tokens of all turns count as spent.
        mutating func follow(_ limits: Limits) {
            guard let rate = limits.rate else { return }
            if rate.perSecond != perSecond { turns = [] }
            (perSecond, burst, plan) = (rate.perSecond, rate.burst, limits.plan)
        }

        mutating func drain(for seconds: Double) {
            let drained: Double = seconds * perSecond
            (used, ends) = (max(0, used - drained), ends.mapValues { max(0, $0 - drained) })
            for i in turns.indices { turns[i].dueIn -= seconds }
            turns.removeAll { $0.dueIn <= 0 }
        }

        mutating func take(_ tokens: Int, reserving id: Int?, dueIn: Double = 0) {
            used = max(0, used + Double(tokens))
            if let id { ends[id] = used }
            if dueIn > 0 { turns.append(Turn(id: id, tokens: tokens, burst: burst, dueIn: dueIn)) }
        }

        /// The first dead turn that a call can have if it may wait for `delay`.
        func deadTurn(for cost: Int, within delay: Double) -> Int? {
            turns.firstIndex { $0.isDead && cost <= $0.tokens && $0.burst == burst && $0.dueIn <= delay }
        }

        mutating func revive(_ turn: Int, as id: Int?) {
            if let id, let old = turns[turn].id { ends[id] = ends.removeValue(forKey: old) }
            (turns[turn].id, turns[turn].isDead) = (id, false)
        }

        /// Takes back a turn, or as much of a reservation's rest as has not drained, unless a later turn waits.
        mutating func giveBack(_ rest: Int, ofReservation id: Int) {
            guard let at = turns.firstIndex(where: { $0.id == id }) else {
                return free(turns.isEmpty ? rest : 0, of: id)
            }
            turns[at].isDead = true
            while let last = turns.last, last.isDead { free(turns.removeLast().tokens, of: last.id!) }
        }

        private mutating func free(_ tokens: Int, of id: Int) {
            guard let end = ends.removeValue(forKey: id) else { return }
            let back: Double = min(Double(tokens), end)
            (used, ends) = (used - back, ends.mapValues { $0 > end ? $0 - back : $0 })
        }

        mutating func reset() { (used, turns, ends) = (0, [], [:]) }
    }
}
