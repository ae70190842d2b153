import Synchronization

/// The server's ``SentinelView``, shared by its event loops.
package final class SharedSentinelView: Sendable {
    private let view: Mutex<SentinelView>

    package init(_ topology: Topology) { view = Mutex(SentinelView(topology)) }

    package var current: SentinelView { view.withLock { $0 } }

    /// See ``SentinelView/update(_:now:)``.
    package func update(_ topology: Topology, now: Int64) -> Bool { view.withLock { $0.update(topology, now: now) } }
}
