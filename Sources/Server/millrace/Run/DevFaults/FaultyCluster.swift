import ServiceLifecycle

/// Runs each node of `millrace dev` in a process of its own, and plays faults, until a signal or a failure ends it.
struct FaultyCluster: Service {
    let cluster: DevCluster
    let processes: DevProcesses
    let faults: FaultPlayer.Source
    /// Called once all nodes answer. The faults' clock starts then.
    let whenReady: @Sendable () -> Void
    let report: @Sendable (FaultEvent, _ time: Duration) throws -> Void

    func runUntilSignal() async throws {
        try await ProcessSignals(endsWithTerminal: true).run(self) { await processes.reload() }
    }

    func run() async throws {
        let result: Result<Void, any Error> = await cancelWhenGracefulShutdown {
            do { return .success(try await play()) } catch { return Task.isCancelled ? .success(()) : .failure(error) }
        }
        // The data is about to be removed, so no node needs a clean stop.
        await processes.endAll()
        try result.get()
    }

    private func play() async throws {
        try await withThrowingDiscardingTaskGroup { tasks in
            tasks.addTask { try await processes.watch() }
            tasks.addTask {
                try await processes.start()
                whenReady()
                try await FaultPlayer(cluster: cluster, processes: processes, report: report).play(faults)
            }
        }
    }
}
