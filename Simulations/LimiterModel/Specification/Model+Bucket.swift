extension Model {
    /// What a key has used of its rate. Tokens drain in the order in which they were taken.
    struct Bucket: Equatable {
        /// A call that waits. Its tokens are used already, but do not drain before it is due.
        struct Turn: Equatable {
            var id: Int?
            var tokens: Int
            var burst: Int
            var dueIn: Double
            /// Whether its caller has left while a later turn waits.
            var isDead: Bool = false
            /// Whether the rate has changed since its queue began.
            var followsChange: Bool = false
        }

        var used: Double = 0
        var turns: [Turn] = []
        /// The rate in force, and the plan that it belongs to.
        private(set) var perSecond: Double = 0
        private(set) var burst: Int = 0
        var plan: String?
        /// For each reservation, how many tokens must still drain until its own are gone.
        var ends: [Int: Double] = [:]
        /// A judge sets it for a key at the owners, which also offer the dead turns behind one of an earlier rate.
        var isAtOwner: Bool = false
        /// The tokens that a judge has put ahead of all others, for one call.
        var shifted: Double = 0

        /// Puts a rate in force. Turns that were given under another rate keep their times.
        mutating func follow(_ limits: Limits) {
            guard let rate = limits.rate else { return }
            if rate.perSecond != perSecond {
                for i in turns.indices { turns[i].followsChange = true }
            }
            (perSecond, burst, plan) = (rate.perSecond, rate.burst, limits.plan)
        }

        /// Counts all that is ahead of a new call as spent.
        mutating func forgetTurns() {
            for case let id? in turns.map(\.id) { ends[id] = nil }
            (used, turns) = (ahead, [])
        }

        var waiting: Double { Double(turns.reduce(0) { $0 + $1.tokens }) }

        /// What a new call finds ahead of it. That is more than ``used`` if a faster rate must wait for a turn.
        var ahead: Double {
            turns.reduce(used - waiting) { max($0, $1.dueIn * perSecond + shifted) + Double($1.tokens) }
        }

        /// What a call under these limits could take without a wait.
        func left(of burst: Int, under limits: Limits) -> Int {
            var bucket: Bucket = self
            bucket.follow(limits)
            return max(0, burst - Int(bucket.ahead.rounded(.up)))
        }

        /// How long it takes at this rate until `cost` more tokens fit into `burst`.
        func wait(for cost: Int, within burst: Int, at rate: Rate) -> Double {
            max(0, (ahead + Double(cost - burst)) / rate.perSecond)
        }

        mutating func drain(for seconds: Double) {
            let end: Double = turns.filter { $0.dueIn <= seconds }.reduce(used - waiting) {
                max($0, $1.dueIn * perSecond) + Double($1.tokens)
            }
            for i in turns.indices { turns[i].dueIn -= seconds }
            turns.removeAll { $0.dueIn <= 0 }
            let drained: Double = seconds * perSecond
            (used, ends) = (max(min(0, end), end - drained) + waiting, ends.mapValues { max(0, $0 - drained) })
        }

        mutating func take(_ tokens: Int, reserving id: Int?, dueIn: Double = 0) {
            used = max(0, used + Double(tokens))
            if let id { ends[id] = used }
            if dueIn > 0 { addTurn(id, of: tokens, dueIn: dueIn) }
        }

        /// Takes as many of a charge's tokens as the rate can owe. Returns how long it is then in debt.
        mutating func owe(_ tokens: Int, at rate: Rate) -> Double {
            let before: Double = ahead - Double(rate.burst)
            let taken: Double = max(0, min(Double(tokens), rate.longestDebt * rate.perSecond - before))
            used += taken
            return max(0, (before + taken) / rate.perSecond)
        }

        mutating func addTurn(_ id: Int?, of tokens: Int, dueIn: Double) {
            let followsChange: Bool = !isAtOwner && turns.contains(where: \.followsChange)
            turns.append(Turn(id: id, tokens: tokens, burst: burst, dueIn: dueIn, followsChange: followsChange))
        }

        /// The first dead turn that a call can have if it may wait for `delay`.
        func deadTurn(for cost: Int, within delay: Double) -> Int? {
            turns.firstIndex {
                $0.isDead && !$0.followsChange && cost <= $0.tokens && $0.burst == burst && $0.dueIn <= delay
            }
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
            while let last = turns.last, last.isDead {
                // A faster rate has not drained them either.
                ends[last.id!] = max(ends[last.id!] ?? 0, Double(last.tokens))
                free(turns.removeLast().tokens, of: last.id!)
            }
        }

        /// Takes back tokens by their number, up to a burst, unless a turn waits.
        mutating func giveBack(_ tokens: Int) { if turns.isEmpty { take(-min(tokens, burst), reserving: nil) } }

        private mutating func free(_ tokens: Int, of id: Int) {
            guard let end = ends.removeValue(forKey: id) else { return }
            let back: Double = min(Double(tokens), end)
            (used, ends) = (max(0, used - back), ends.mapValues { $0 > end ? $0 - back : $0 })
        }

        mutating func reset() { (used, turns, ends) = (0, [], [:]) }
    }
}
