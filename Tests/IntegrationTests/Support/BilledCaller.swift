import Foundation
import Synchronization
import Testing

/// Makes calls with ids under the rule `api`, repeats each at one node after another, and adds up its successes.
final class BilledCaller: Sendable {
    struct Books {
        var used: [String: Int] = [:]
        var credits: [String: Int] = [:]
        var calls: Int = 0
        var unanswered: Int = 0
        /// Answers that a caller within its limits must never get.
        var surprises: [String] = []
    }

    private let name: String
    private let nodes: [(host: String, port: Int)]
    private let state = Mutex((books: Books(), isStopping: false, hasStopped: false, mustHold: false, isHeld: false))

    init(name: String, nodes: [(host: String, port: Int)]) {
        (self.name, self.nodes) = (name, nodes)
        Thread { [self] in
            for number in 0... where !step(number) { break }
            state.withLock { $0.hasStopped = true }
        }.start()
    }

    var books: Books { state.withLock { $0.books } }
    var hasStopped: Bool { state.withLock { $0.hasStopped } }
    var isHeld: Bool { state.withLock { $0.isHeld } }

    /// It still finishes its call.
    func stop() { state.withLock { ($0.isStopping, $0.mustHold) = (true, false) } }

    /// While it must hold, it takes its next success for lost, and waits before it repeats that call.
    func hold(_ mustHold: Bool) { state.withLock { $0.mustHold = mustHold } }

    /// Waits until each caller has used each key again.
    static func proceed(_ callers: [BilledCaller]) throws {
        let before: [Int] = callers.map(\.books.calls)
        try #require(
            eventually(within: 60) { zip(callers, before).allSatisfy { $0.books.calls >= $1 + 5 || $0.hasStopped } }
        )
        try #require(callers.flatMap(\.books.surprises) == [])
    }

    /// Each of these callers has a call that counts before `event`, and is repeated after it.
    static func hold(_ callers: ArraySlice<BilledCaller>, during event: () throws -> Void) throws {
        for caller in callers { caller.hold(true) }
        try #require(eventually(within: 60) { callers.allSatisfy(\.isHeld) })
        try event()
        for caller in callers { caller.hold(false) }
    }

    private func step(_ number: Int) -> Bool {
        let (key, cost, id) = (["a", "b", "c", "d", "prepaid"][number % 5], 1 + number % 7, "\(name)-\(number)")
        let fields: String = #""rule":"api","key":"\#(key)","cost":"#
        if key == "prepaid" {
            send("rules/api/keys/prepaid/grant", #"{"tokens":\#(cost + 5),"lasting":true}"#, id: id + "g")
            state.withLock { $0.books.credits[key, default: 0] += cost + 5 }
        }
        if number % 3 == 2 {
            let reservation: Any? = send("reserve", #"{\#(fields)\#(cost + 5),"ttlMs":3600000}"#, id: id)["id"]
            send("reserve/\(reservation ?? "none")/commit", #"{"actual":\#(cost)}"#, id: id + "c")
        } else {
            send(number % 3 == 0 ? "acquire" : "charge", "{\(fields)\(cost)}", id: id)
        }
        return state.withLock { state in
            state.books.used[key, default: 0] += cost
            state.books.calls += 1
            return !state.isStopping && state.books.surprises.isEmpty
        }
    }

    @discardableResult
    private func send(_ path: String, _ body: String, id: String) -> [String: Any] {
        for attempt in 0..<3_000 {
            pause(seconds: 0.02)
            let (host, port) = nodes.randomElement()!
            // Giving up early leaves copies on their way.
            let answer: HTTPAnswer? = try? HTTPCall.send(
                "POST /v1/" + path, host: host, port: port, headers: ["Idempotency-Key": id], body: body,
                timeout: attempt % 8 == 7 ? 2 : 0.15)
            guard let answer, answer.status != 503 else {
                state.withLock { $0.books.unanswered += 1 }
                continue
            }
            if answer.status != 200 { state.withLock { $0.books.surprises.append("\(path) \(body): \(answer)") } }
            guard state.withLock({ $0.mustHold }) else { return answer.json }
            state.withLock { $0.isHeld = true }
            while state.withLock({ $0.mustHold }) { pause(seconds: 0.01) }
            state.withLock { $0.isHeld = false }
        }
        state.withLock { $0.books.surprises.append("\(path) \(body): no verdict") }
        return [:]
    }
}
