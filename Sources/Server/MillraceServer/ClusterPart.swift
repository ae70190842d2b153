import Logging
import NIOCore
import ServiceLifecycle

/// A node's part in its cluster, as a service: it joins, and hands its key ranges over when it is shut down.
struct ClusterPart: Service {
    let node: Node
    let frontEnds: FrontEnds
    let onReady: @Sendable () -> Void

    /// How long a stopping node tries to hand its ranges over. Without a majority, it cannot succeed.
    private static let drainTime = TimeAmount.milliseconds(2_500)

    func run() async throws {
        await cancelWhenGracefulShutdown {
            guard await node.waitUntilReady() else { return }
            await node.applyRulesFile()
            guard await frontEnds.httpIsOpen() else { return }
            onReady()
        }
        do { try await gracefulShutdown() } catch {
            // The task was cancelled. Another part of the node has failed, or nobody is left to take the ranges.
            return
        }
        if node.options.handsOver { await handOver() }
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
