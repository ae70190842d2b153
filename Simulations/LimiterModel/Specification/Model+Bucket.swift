extension Model {
    /// What a key has used of its rate. Tokens drain in the order in which they were taken.
    struct Bucket: Equatable {
        /// A call that waits. Its tokens are used already.
        struct Turn: Equatable {
            var id: Int?
            var tokens: Int
            var burst: Int
            var dueIn: Double
            var age: Double = 0
            /// Whether its caller has left while a later turn waits.
            var isDead: Bool = false
        }

        var used: Double = 0
        var turns: [Turn] = []
        /// The rate in force, and the plan that it belongs to.
        private(set) var perSecond: Double = 0
        private(set) var burst: Int = 0
        var plan: String?
        /// For each reservation, how many tokens must still drain until its own are gone.
        var ends: [Int: Double] = [:]

        /// Puts a rate in force. Turns that were given under another rate can no longer be taken back.
        mutating func follow(_ limits: Limits) {
            guard let rate = limits.rate else { return }
            if rate.perSecond != perSecond { spendTurns() }
            (perSecond, burst, plan) = (rate.perSecond, rate.burst, limits.plan)
        }

        mutating func spendTurns() {
            for case let id? in turns.map(\.id) { ends[id] = nil }
            turns = []
        }

        func left(of burst: Int) -> Int { max(0, burst - Int(used.rounded(.up))) }

        /// How long it takes at this rate until `cost` more tokens fit into `burst`.
        func wait(for cost: Int, within burst: Int, at rate: Rate) -> Double {
            max(0, (used + Double(cost - burst)) / rate.perSecond)
        }

        mutating func drain(for seconds: Double) {
            let drained: Double = seconds * perSecond
            (used, ends) = (max(0, used - drained), ends.mapValues { max(0, $0 - drained) })
            for i in turns.indices {
                (turns[i].dueIn, turns[i].age) = (turns[i].dueIn - seconds, turns[i].age + seconds)
            }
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
