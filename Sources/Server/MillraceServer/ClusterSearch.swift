import Logging
import MillraceDiscovery
import NIOCore
import ServiceLifecycle

/// Looks for the other nodes where `--cluster` or `--join` says. It repeats the search, because names and files change.
struct ClusterSearch: Service {
    let source: NodeSource
    let driver: NodeDriver
    let logger: Logger

    /// The pause between two look-ups.
    private static let interval = Duration.seconds(2)

    func run() async throws {
        let loop = driver.loop
        let finder = try await loop.submit {
            NIOLoopBound(NodeFinder(source, loop: loop, logger: logger), eventLoop: loop)
        }.get()
        await cancelWhenGracefulShutdown {
            repeat {
                try? await driver.lookForNodes(at: source, with: finder)
            } while (try? await Task.sleep(for: Self.interval)) != nil
        }
    }
}
