import Foundation
import Synchronization
import Testing

/// Callers that send batches of billed calls under the rule `api`, and ask again at once. Like the clients, they undo
/// each call that has no verdict, and no call that was refused as overloaded.
final class BatchFlood: Sendable {
    struct Books {
        /// The admissions of each key.
        var used: [String: Int] = [:]
        var overloaded: Int = 0
        var undone: Int = 0
        /// Answers that a caller within its limits must never get.
        var surprises: [String] = []

        var admitted: Int { used.values.reduce(0, +) }
    }

    private struct State {
        var books: Books = Books()
        var started: Int = 0
        var ended: Int = 0
        var isStopping: Bool = false
    }

    private typealias Answer = [String: Any]

    private static let depth: Int = 256
    private static let mostCallers: Int = 384
    private let ports: [Int]
    private let state: Mutex<State> = Mutex(State())

    init(ports: [Int]) { self.ports = ports }

    var books: Books { state.withLock { $0.books } }

    /// Adds callers until the cluster has admitted some calls and refused others, however fast the machine is.
    func swell() throws {
        let isOverloaded: Bool = eventually(within: 60, every: 1) {
            let books: Books = self.books
            if books.overloaded == 0, state.withLock({ $0.started }) < BatchFlood.mostCallers {
                for _ in 0..<24 { addCaller() }
            }
            return books.overloaded > 0 && books.admitted > 0
        }
        try #require(isOverloaded, "\(books)")
    }

    /// Waits until each caller has finished its batch and its undos. Returns whether they all have.
    @discardableResult
    func stop() -> Bool {
        state.withLock { $0.isStopping = true }
        return eventually(within: 150) { state.withLock { $0.ended == $0.started } }
    }

    private func addCaller() {
        let caller: Int = state.withLock { state in
            state.started += 1
            return state.started
        }
        Thread { [self] in
            var (node, round): (Int, Int) = (caller, 0)
            while !state.withLock({ $0.isStopping }) {
                round += 1
                call(as: "\(caller)-\(round)", at: &node)
            }
            state.withLock { $0.ended += 1 }
        }.start()
    }

    private func call(as name: String, at node: inout Int) {
        let keys: [String] = (0..<BatchFlood.depth).map { "key-\($0 % 16)" }
        let calls: [String] = keys.enumerated().map {
            #""rule":"api","key":"\#($1)","idempotencyKey":"\#(name)-\#($0)","attempt":"\#(name)-\#($0)""#
        }
        let answers: [Answer] = send(calls, at: &node)
        var doubtful: [String] = []
        state.withLock { state in
            for (place, answer) in answers.enumerated() {
                switch answer["status"] as? Int {
                case 200: state.books.used[keys[place], default: 0] += 1
                case 503 where answer["type"] as? String == "urn:millrace:problem:overloaded":
                    state.books.overloaded += 1
                case 503, nil: doubtful.append(calls[place])
                default: state.books.surprises.append("\(answer)")
                }
            }
        }
        undo(doubtful, at: &node)
    }

    private func undo(_ calls: [String], at node: inout Int) {
        var left: [String] = calls.map { #""do":"undo",\#($0)"# }
        let isDone: Bool = eventually(within: 90, every: 0.1) {
            guard !left.isEmpty else { return true }
            left = zip(left, send(left, at: &node)).filter { _, answer in
                !["undone", "unknown"].contains(answer["outcome"] as? String)
            }.map(\.0)
            return left.isEmpty
        }
        state.withLock { state in
            state.books.undone += calls.count - left.count
            if !isDone { state.books.surprises.append("\(left.count) calls could not be undone") }
        }
    }

    /// An answer for each call. They are empty if the node has given none, and the caller then turns to the next node.
    private func send(_ calls: [String], at node: inout Int) -> [Answer] {
        let body: String = #"{"calls":[{\#(calls.joined(separator: "},{"))}]}"#
        let answer: HTTPAnswer? = try? HTTPCall.send(
            "POST /v1/batch", port: ports[node % ports.count], body: body, timeout: 30)
        let json: Answer = answer?.json ?? [:]
        if json.isEmpty { node += 1 }
        return json["answers"] as? [Answer] ?? Array(repeating: json, count: calls.count)
    }
}
