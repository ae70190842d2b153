// The model counts a turn's tokens at once, but they are spent when it comes. So tokens that come back below turns are
// of no use if the turns would then exceed their rate together.

extension Judge {
    /// A key's requests that wait.
    struct Queue {
        struct Turn {
            var id: Int
            var tokens: Double
            var due: Double
        }

        var perSecond: Double
        var burst: Int
        /// In the order of their due times.
        var turns: [Turn] = []
    }

    /// Forgets the turns that have come, were given up, or belong to another limit.
    mutating func reviewQueues() {
        for (name, queue) in queues {
            let (bucket, now): (Model.Bucket, Double) = (model[name].bucket, model.now)
            queues[name]!.turns.removeAll { $0.due < now || !bucket.has($0.id) }
            if (queue.perSecond, queue.burst) != (bucket.perSecond, bucket.burst) { queues[name] = nil }
        }
    }

    /// Notes the turn of a call that has passed. Returns what is wrong with it, or nil.
    mutating func noteTurn(of call: Model.Call, _ answer: Model.Answer, within seconds: Double) -> String? {
        guard case .acquire(let permits, _) = call.plain, permits.count == 1, answer.status == .ok, !answer.isReplayed,
            case let name = permits[0].name, let id = model.turns(of: name).last, let wait = answer.dueIn, wait > 0
        else { return nil }
        let bucket: Model.Bucket = model[name].bucket
        var queue: Queue = queues[name] ?? Queue(perSecond: bucket.perSecond, burst: bucket.burst)
        queue.turns.append(Queue.Turn(id: id, tokens: Double(permits[0].cost), due: model.now + wait))
        queue.turns.sort { $0.due < $1.due }
        queues[name] = queue
        var (used, time): (Double, Double) = (0, model.now)
        for turn in queue.turns {
            (used, time) = (max(0, used - (turn.due - time) * queue.perSecond) + turn.tokens, turn.due)
            guard used > Double(queue.burst) + seconds * queue.perSecond else { continue }
            return "at @\(Int(model.now)), the answer is: \(answer)\nthe model says: that turn exceeds the rate"
        }
        return nil
    }

    /// How many tokens more than the model's a key has used if those of its turns do not drain before they are due.
    func tokensBelowTurns(of name: Model.Name) -> Double {
        guard let queue = queues[name] else { return 0 }
        var (later, most): (Double, Double) = (0, 0)
        for turn in queue.turns.reversed() {
            later += turn.tokens
            most = max(most, later + (turn.due - model.now) * queue.perSecond)
        }
        return max(0, most - model[name].bucket.used)
    }
}
