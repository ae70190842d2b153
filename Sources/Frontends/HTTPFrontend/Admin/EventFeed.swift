import MillraceAdminAPI
import MillraceLimiterCore
import MillraceObservations
import NIOCore

/// A snapshot of the cluster, built once and shared by all readers of `GET /v1/events` on this node.
actor EventFeed {
    /// The snapshot as server-sent events.
    struct Picture: Sendable {
        var cluster = ByteBuffer()
        /// Empty until a node has reported.
        var traffic = ByteBuffer()
        var history: [ClusterHistory.Sample] = []
    }

    /// How long a snapshot may be reused.
    static let period = Duration.milliseconds(200)

    private let control: any NodeControl
    private var picture = Picture()
    private var status: ClusterStatus?
    private var traffic: ClusterTraffic?
    private var madeAt: ContinuousClock.Instant?
    private var isBusy = false

    init(control: any NodeControl) { self.control = control }

    /// The part of the latest snapshot that a team sees. It has no history, which adds up all rules.
    func current(for team: TeamView) async -> Picture {
        _ = await current()
        var part = Picture()
        if let status { part.cluster = AdminJSON.event("cluster", team.status(status)) }
        if let traffic, !traffic.nodes.isEmpty {
            part.traffic = AdminJSON.event("traffic", Answers.Traffic(team.traffic(traffic)))
        }
        return part
    }

    /// The latest snapshot. While a new one is being built, other readers get the previous one.
    func current() async -> Picture {
        let now = ContinuousClock.now
        if isBusy || madeAt.map({ now - $0 < EventFeed.period }) ?? false { return picture }
        isBusy = true
        defer { isBusy = false }
        var status = await control.clusterStatus()
        let trials = await control.rules().compactMap { rule in rule.rule.tries.map { (rule.rule.name, $0) } }
        let traffic = ClusterTraffic(
            await control.observe(following: nil), trials: Dictionary(uniqueKeysWithValues: trials))
        picture.history = await control.trafficHistory()
        // Ignore the log's growth, since readers do not show it.
        (status.commitIndex, status.clusterTimeMs) = (0, 0)
        if status != self.status { picture.cluster = AdminJSON.event("cluster", status) }
        if traffic != self.traffic {
            picture.traffic =
                traffic.nodes.isEmpty ? ByteBuffer() : AdminJSON.event("traffic", Answers.Traffic(traffic))
        }
        (self.status, self.traffic, madeAt) = (status, traffic, now)
        return picture
    }
}
