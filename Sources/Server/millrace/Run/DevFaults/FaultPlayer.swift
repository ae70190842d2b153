import Foundation
import MillraceFaultFiles
import MillraceRuleFiles

/// Begins and ends faults at their times. Its clock starts when it is created.
struct FaultPlayer: Sendable {
    /// Where the faults come from.
    enum Source: Sendable {
        case file([RealFault])
        /// The standard input, by which `cluster()` of the clients asks for them. Each line is a scenario with one
        /// fault, which begins at once, or `end 2`, which ends the second of those early.
        case input
    }

    let cluster: DevCluster
    let processes: DevProcesses
    let report: @Sendable (FaultEvent, _ time: Duration) throws -> Void
    let start: ContinuousClock.Instant = .now

    func play(_ source: Source) async throws {
        switch source {
        case .file(let faults): try await play(faults)
        case .input: try await playInput()
        }
    }

    private func play(_ faults: [RealFault]) async throws {
        try await withThrowingDiscardingTaskGroup { tasks in
            for (number, fault) in zip(1..., faults) {
                tasks.addTask {
                    try await Task.sleep(until: start + .nanoseconds(fault.planned.at))
                    guard let nodes = try await begin(number, fault), let ns = fault.planned.duration else { return }
                    try await Task.sleep(for: .nanoseconds(ns))
                    try await end(number, fault, at: nodes)
                }
            }
        }
        try tell(.done)
    }

    private func playInput() async throws {
        try await withThrowingDiscardingTaskGroup { tasks in
            // Finishing one of these ends the fault with that number.
            var endings: [AsyncStream<Never>.Continuation] = []
            for await line in FaultPlayer.inputLines() {
                if line.hasPrefix("end "), let number = Int(line.dropFirst(4)) {
                    if number > 0, number <= endings.count { endings[number - 1].finish() }
                    continue
                }
                let ending = AsyncStream<Never>.makeStream()
                endings.append(ending.continuation)
                tasks.addTask { [number = endings.count] in try await play(number, line, until: ending.stream) }
            }
        }
    }

    private func play(_ number: Int, _ line: String, until ending: AsyncStream<Never>) async throws {
        let faults: [RealFault]
        do { faults = try DevScenario(TextFile(name: "fault", text: line), nodes: cluster.nodes.count).faults } catch {
            // The user has not written that line, so its columns would not help.
            return try tell(.failed(number, why: error.problems.map(\.message).joined(separator: "\n")))
        }
        guard faults.count == 1, let fault = faults.first else {
            return try tell(.failed(number, why: "a line must have one fault"))
        }
        guard let nodes = try await begin(number, fault) else { return }
        await withTaskGroup(of: Void.self) { waits in
            waits.addTask { for await _ in ending {} }
            if let ns = fault.planned.duration { waits.addTask { try? await Task.sleep(for: .nanoseconds(ns)) } }
            await waits.next()
            waits.cancelAll()
        }
        try Task.checkCancellation()
        try await end(number, fault, at: nodes)
    }

    /// Returns the nodes that the fault has hit; nil if it was not played.
    private func begin(_ number: Int, _ fault: RealFault) async throws -> [Int]? {
        let nodes: [Int]? =
            switch fault.target {
            case .nodes(let nodes): nodes
            case .leader: try await LeaderSearch(cluster: cluster, processes: processes).leader().map { [$0] }
            }
        guard let nodes else {
            try tell(.failed(number, why: "the cluster has had no leader for \(LeaderSearch.patience)"))
            return nil
        }
        try await processes.begin(number, fault.effect, at: nodes)
        try tell(.began(number, fault.planned, nodes: nodes))
        return nodes
    }

    private func end(_ number: Int, _ fault: RealFault, at nodes: [Int]) async throws {
        try await processes.end(number)
        try tell(.ended(number, fault.planned, nodes: nodes))
    }

    private func tell(_ event: FaultEvent) throws { try report(event, .now - start) }

    /// The end of the input stops the cluster.
    private static func inputLines() -> AsyncStream<String> {
        AsyncStream { lines in
            DevInput.follow(onLine: { lines.yield($0) }, atEnd: { kill(getpid(), SIGTERM) })
        }
    }
}
