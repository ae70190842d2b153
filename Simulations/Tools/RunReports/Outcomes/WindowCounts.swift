import LimiterCore
import Simulator

/// What one key has used in the windows of its quotas.
struct WindowCounts {
    private struct Window: Hashable {
        var counter: UInt64
        var end: Int64
    }

    /// What the wall clocks showed when the run began.
    private let wallStart: Int64
    private var used: [Window: Int64] = [:]
    private var latestEnds: [UInt64: Int64] = [:]

    init(wallStart: Int64) { self.wallStart = wallStart }

    func haveRoom(for request: SeenRequest, in quotas: [Quota]) -> Bool {
        quotas.indices.allSatisfy { used[window(of: request, quotas, $0)] ?? 0 <= quotas[$0].tokens - request.cost }
    }

    mutating func add(_ request: SeenRequest, to quotas: [Quota], where counts: (Quota) -> Bool) {
        for i in quotas.indices where counts(quotas[i]) {
            let window: Window = window(of: request, quotas, i)
            used[window] = (Amount(used[window] ?? 0) + request.cost).value
            latestEnds[window.counter] = max(latestEnds[window.counter] ?? 0, window.end)
        }
    }

    /// The window that the answer names. An answer of `onIsolation` names none, so its time decides.
    private func window(of request: SeenRequest, _ quotas: [Quota], _ i: Int) -> Window {
        let (period, wall) = (quotas[i].period, wallStart + request.heard)
        let named: Int64? = i < request.windowEnds.count ? request.windowEnds[i] : nil
        let open: Int64? = latestEnds[period.counter].flatMap { $0 > wall ? $0 : nil }
        return Window(counter: period.counter, end: named ?? open ?? period.end(ofWindowAt: wall))
    }
}
