import Logging
import MillraceBasics
import MillraceNodeRuntime
import MillraceSystemTime
import NIOCore
import ServiceLifecycle
import Synchronization

/// A node's part in its cluster, as a service: it joins, and hands its key ranges over when it is shut down.
struct ClusterPart: Service {
    let node: Node
    let frontEnds: FrontEnds
    let onReady: @Sendable () -> Void

    /// How long a stopping node tries to hand its ranges over. Without a majority, it cannot succeed.
    private static let drainTime = TimeAmount.milliseconds(2_500)

    func run() async throws {
        await cancelWhenGracefulShutdown {
            guard await node.waitUntilReady(), await frontEnds.areOpen() else { return }
            onReady()
        }
        if let why: String = node.refusalOfFirstRules.withLock({ $0 }) {
            throw StartFailure(.configuration, "--rules: \(why)")
        }
        do { try await gracefulShutdown() } catch {
            // The task was cancelled. Another part of the node has failed, or nobody is left to take the ranges.
            return
        }
        await letCallersLeave()
        if node.options.handsOver { await handOver() }
    }

    /// Reports that the node is not ready, and goes on deciding until load balancers have noticed.
    private func letCallersLeave() async {
        let delay: Duration = node.stopping.withLock { $0.begin(at: SystemClock.now()) }
        node.driver.announce { $0.stopBegan() }
        guard delay > .zero else { return }
        node.logger.info("stopping: not ready any more, but still answering", metadata: ["for": "\(delay)"])
        // Redis clients follow the leader, so they move once, and now. If that fails, the handover tries again.
        _ = try? await node.driver.act { runtime in
            runtime.leader == runtime.configuration.node ? runtime.transferLeadership(to: nil) : nil
        }
        // A cancelled task only stops sooner.
        try? await Task.sleep(for: delay)
    }

    private func handOver() async {
        node.logger.info("stopping: handing the ranges over")
        let driver = node.driver
        let timer = driver.loop.scheduleTask(in: ClusterPart.drainTime) {
            node.logger.warning(
                "could not hand all ranges over in time: the other nodes take them once they notice that this one is gone"
            )
            driver.endDraining()
        }
        try? await driver.loop.flatSubmit { driver.drain() }.get()
        timer.cancel()
    }
}
