import Synchronization

/// What the connections of one server share, apart from their counters.
package final class ServerState: Sendable {
    let sentinel: Mutex<SentinelView>
    let scripts = Mutex(ScriptCache())
    let unsupported = Mutex(UnsupportedRequests())

    package init(_ topology: Topology) {
        sentinel = Mutex(SentinelView(topology))
    }

    /// See ``SentinelView/update(_:now:)``.
    package func update(_ topology: Topology, now: Int64) -> SentinelView.Move? {
        sentinel.withLock { $0.update(topology, now: now) }
    }
}
