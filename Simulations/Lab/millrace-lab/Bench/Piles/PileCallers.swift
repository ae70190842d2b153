import Foundation
import MillraceServer

/// The callers that make a ``Pile``. They are spread over three nodes, and each has a thread and a connection.
struct PileCallers: Sendable {
    let respPorts: [Int]
    let httpPorts: [Int]
    /// Nil if the nodes have the machine's clock.
    var clock: WrongClock?

    /// The most commands that a connection has in progress.
    private static let depth: Int = 100

    /// Sends `MR.ACQUIRE` with each number's arguments, and returns how many calls have passed. Consecutive numbers go
    /// to one node: to `node`, if that is given.
    func acquire(_ count: Int, at node: Int? = nil, _ arguments: @escaping @Sendable (Int) -> [String]) throws -> Int {
        let threads: Int = node == nil ? 2 * respPorts.count : 1
        return try inParallel(threads) { thread in
            let connection = try LatencyProbe(port: respPorts[node ?? thread % respPorts.count])
            var passed: Int = 0
            for start in stride(from: thread * Self.depth, to: count, by: threads * Self.depth) {
                let numbers: Range<Int> = start..<min(count, start + Self.depth)
                try connection.write(numbers.flatMap { respCommand(["MR.ACQUIRE"] + arguments($0)) })
                passed += try connection.readDecisions(numbers.count)
            }
            return [passed]
        }.reduce(0, +)
    }

    /// Makes each number's call over HTTP, and returns the bodies of those that have got 200.
    func call(_ count: Int, connections: Int, _ request: @escaping @Sendable (Int) -> (line: String, body: String))
        throws -> [String]
    {
        try inParallel(connections) { thread in
            let connection = try LatencyProbe(port: httpPorts[thread % httpPorts.count])
            var bodies: [String] = []
            for number in stride(from: thread, to: count, by: connections) {
                let (line, body) = request(number)
                if case let answer = try connection.call(line, body: body), answer.status == 200 {
                    bodies.append(answer.body)
                }
            }
            return bodies
        }
    }

    /// Makes the same change, in JSON, to so many keys of the rule "pile".
    func storePlans(_ count: Int, _ change: String) throws {
        let each: Int = 1_000
        _ = try call((count + each - 1) / each, connections: 1) { call in
            let keys: [String] = (call * each..<min(count, call * each + each)).map { #""key-\#($0)":\#(change)"# }
            return ("PUT /v1/rules/pile/keys", #"{"keys":{\#(keys.joined(separator: ","))}}"#)
        }
    }

    /// The sum of a metric at all nodes.
    func total(of metric: String) throws -> Int {
        try httpPorts.reduce(0) { sum, port in
            let page = String(decoding: try LatencyProbe.page("/metrics", port: port), as: UTF8.self)
            let line: Substring? = page.split(separator: "\n").first { $0.hasPrefix(metric + " ") }
            guard let value = line.flatMap({ Double($0.dropFirst(metric.count + 1)) }) else {
                throw StartFailure(.failed, "a node has no metric \(metric)")
            }
            return sum + Int(value)
        }
    }

    /// Waits up to two minutes for a condition.
    func wait(_ what: String, until isDone: () throws -> Bool) throws {
        let end: ContinuousClock.Instant = .now + .seconds(120)
        while try !isDone() {
            guard .now < end else { throw StartFailure(.failed, "waited two minutes for \(what)") }
            Thread.sleep(forTimeInterval: 0.2)
        }
    }
}
