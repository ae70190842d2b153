package import MillraceAccounts
package import MillraceLimiterCore
import MillraceNodeRuntime
package import MillraceSlots
import Synchronization

/// The slots of a ``TestRuntime``, for a front end that takes one handler for slots and tokens.
package final class TestSlots: SlotHandler, PendingRequestHandler, PlainCommandHandler {
    private struct Callers {
        var replies: [UInt64: @Sendable (SlotAnswer) -> Void] = [:]
        var lastNumber: UInt64 = 0
        var asked: [SlotID] = []
        var failure: SlotAnswer?
    }

    private let runtime: TestRuntime
    private let callers = Mutex(Callers())

    package init(of runtime: TestRuntime) { self.runtime = runtime }

    /// The number of callers that wait for a slot.
    package var waitingCount: Int { runtime.withNode { $0.runtime.waitingForSlots } }

    /// The number of callers that have a slot or wait for one.
    package var count: Int {
        let asked: [SlotID] = callers.withLock { $0.asked }
        return runtime.withNode { node in
            asked.count { node.runtime.grant(of: $0) != nil } + node.runtime.waitingForSlots
        }
    }

    /// From now on, all requests get this answer.
    package func fail(_ answer: SlotAnswer) { callers.withLock { $0.failure = answer } }

    package func submit(_ requests: [PendingRequest], to sink: any DecisionSink) { runtime.submit(requests, to: sink) }

    package func submit(_ lists: [(number: UInt64, commands: [PlainCommand])], to sink: any PlainAnswerSink) {
        sink.deliver(plain: lists.map { ($0.number, runtime.execute($0.commands)) })
    }

    package func submit(_ request: SlotRequest, reply: @escaping @Sendable (SlotAnswer) -> Void) {
        if let failure = callers.withLock({ $0.failure }) { return reply(failure) }
        let number: UInt64 = callers.withLock { callers in
            if case .take(let id, _, _, _, _) = request { callers.asked.append(id) }
            callers.lastNumber += 1
            callers.replies[callers.lastNumber] = reply
            return callers.lastNumber
        }
        let isPatient: Bool = if case .take(_, _, _, _, let wait) = request { wait > 0 } else { false }
        act(awaiting: isPatient ? nil : number) { $0.submit(request, number: number, now: $1) }
    }

    package func withdraw(_ slot: SlotID) { act { runtime, _ in runtime.withdraw(slot) } }

    private func act(awaiting number: UInt64? = nil, _ event: (inout NodeRuntime<SharedAllowances>, ClockTime) -> Void)
    {
        let answers: [(number: UInt64, answer: SlotAnswer)] = runtime.withNode { node in
            node.act(event)
            node.tick()
            if let number { node.tick(until: "a slot is decided") { $0.slotAnswers.contains { $0.number == number } } }
            return node.slotAnswers.takeAll()
        }
        for (number, answer) in answers { callers.withLock { $0.replies.removeValue(forKey: number) }?(answer) }
    }
}
