import MillraceAccounts

/// Those who wait for the answers to plain commands: one for each event loop of the Redis port.
struct PlainCallers {
    /// A sink keeps the driver alive, so the driver must not keep it.
    private struct Caller {
        weak var sink: (any PlainAnswerSink)?
    }

    private var callers: [Caller] = []

    /// The number under which the runtime knows a sink.
    mutating func number(of sink: any PlainAnswerSink) -> Int {
        if let known = callers.firstIndex(where: { $0.sink === sink }) { return known }
        callers.append(Caller(sink: sink))
        return callers.count - 1
    }

    func deliver(_ answers: [(sink: Int, number: UInt64, answer: PlainAnswer)]) {
        for (i, caller) in callers.enumerated() {
            var own: [(number: UInt64, answer: PlainAnswer)] = []
            own.reserveCapacity(answers.count { $0.sink == i })
            for answer in answers where answer.sink == i { own.append((answer.number, answer.answer)) }
            if !own.isEmpty { caller.sink?.deliver(plain: own) }
        }
    }
}
