import HTTPTypes
import HummingbirdCore
import MillraceAccessTokens
import MillraceLimiterCore
import MillraceObservations
import NIOCore
import ServiceLifecycle
import Synchronization

/// Answers `GET /v1/events`: the whole cluster as it changes, as server-sent events.
///
/// There are five events. `cluster` has the members and the owners of the key ranges, and comes when they change.
/// `traffic` comes once a second. `history` has the totals of each second that the reader has not got yet. `key` is
/// about the key that the reader follows, and `unknown` says why there is nothing about it.
final class EventRoutes: Sendable {
    /// The maximum number of readers at a node.
    static let maximumReaders = 64
    /// How often a reader looks for changes.
    private static let pause = Duration.milliseconds(250)
    /// How often `traffic` is sent, even if unchanged. Readers draw one step per event, and the write detects
    /// disconnected readers.
    private static let trafficPeriod = Duration.seconds(1)

    /// The header field with the scopes of the reader's token. The page offers only what they allow.
    private static let scopesField = HTTPField.Name("Millrace-Scopes")!

    private let control: any NodeControl
    private let feed: EventFeed
    private let readers = Atomic(0)

    init(control: any NodeControl) {
        self.control = control
        feed = EventFeed(control: control)
    }

    func events(_ query: [(name: String, value: String)], for caller: Caller) throws(Problem) -> Response {
        let key = try EventRoutes.followedKey(query)
        if let key { try caller.need(.read(prefix: key.rule)) }
        guard readers.load(ordering: .relaxed) < EventRoutes.maximumReaders else { throw EventRoutes.tooManyReaders }
        var fields = HTTPFields()
        fields[.contentType] = "text/event-stream"
        fields[.cacheControl] = "no-store"
        fields[EventRoutes.scopesField] = caller.token?.scopes.map(\.description).joined(separator: " ")
        return Response(
            status: .ok, headers: fields,
            body: ResponseBody { [self] writer in
                defer { readers.subtract(1, ordering: .relaxed) }
                // Other readers may have connected since the check above.
                if readers.add(1, ordering: .relaxed).newValue <= EventRoutes.maximumReaders {
                    try await write(to: &writer, following: key, for: TeamView(caller.reads))
                }
                try await writer.finish(nil)
            })
    }

    /// Writes until the node stops or the client disconnects, which makes the write throw.
    @concurrent
    private func write(to writer: inout any ResponseBodyWriter, following key: FollowedKey?, for team: TeamView?)
        async throws
    {
        var last = EventFeed.Picture()
        var lastKey = ByteBuffer()
        var trafficDue = ContinuousClock.now
        while !Task.isShuttingDownGracefully, !Task.isCancelled {
            let picture: EventFeed.Picture = if let team { await feed.current(for: team) } else { await feed.current() }
            var news = ByteBuffer()
            if picture.cluster != last.cluster { news.writeImmutableBuffer(picture.cluster) }
            if picture.traffic.readableBytes > 0, trafficDue <= .now {
                news.writeImmutableBuffer(picture.traffic)
                trafficDue = max(trafficDue + EventRoutes.trafficPeriod, .now)
            }
            let known: Int = last.history.last?.number ?? 0
            let samples: [Answers.Sample] = picture.history.drop { $0.number <= known }.map(Answers.Sample.init)
            if !samples.isEmpty { news.writeImmutableBuffer(AdminJSON.event("history", ["samples": samples])) }
            last = picture
            if let key {
                let state = await self.state(of: key)
                if state != lastKey { news.writeImmutableBuffer(state) }
                lastKey = state
            }
            if news.readableBytes > 0 { try await writer.write(news) }
            try await Task.sleep(for: EventRoutes.pause)
        }
    }

    /// The event about a followed key; empty if no node knows it yet.
    private func state(of key: FollowedKey) async -> ByteBuffer {
        guard !key.looksShortened else {
            return EventRoutes.unknown("keys of more than \(NodeObservation.maximumKeyBytes) bytes cannot be followed")
        }
        let isAdHoc = key.rule == RuleDirectory.adHocName
        if !isAdHoc {
            guard let rule = await control.rules().first(where: { $0.rule.name == key.rule })?.rule else {
                return EventRoutes.unknown("there is no rule '\(key.rule)'")
            }
            guard rule.limitsTokens else {
                return EventRoutes.unknown("the rule '\(key.rule)' has slots, but no tokens")
            }
        }
        let followed = ClusterTraffic(await control.observe(following: key)).followed
        guard let state = followed.first(where: { $0.rule == key.rule && $0.key == key.key }) else {
            return isAdHoc ? EventRoutes.unknown("a key without a rule is shown only while it is busy") : ByteBuffer()
        }
        return AdminJSON.event("key", Answers.Key(state))
    }

    /// The event that says why nothing is known about a followed key.
    private static func unknown(_ reason: String) -> ByteBuffer { AdminJSON.event("unknown", ["reason": reason]) }

    private static func followedKey(_ query: [(name: String, value: String)]) throws(Problem) -> FollowedKey? {
        var (rule, key): (String?, String?)
        for (name, value) in query {
            switch name {
            case "rule": rule = value
            case "key": key = value
            default: throw AdminRoutes.unknownParameter(name, possible: "'rule' and 'key'")
            }
        }
        if rule == nil, key == nil { return nil }
        guard let rule, let key else {
            throw .malformed("only one of 'rule' and 'key' is given", remedy: "give both to follow a key, or none")
        }
        guard let followed = FollowedKey(rule: rule, key: key) else {
            throw .malformed(
                "the key to follow is too long",
                remedy: "follow a key of at most \(NodeObservation.maximumKeyBytes) bytes")
        }
        return followed
    }

    private static var tooManyReaders: Problem {
        .unavailable(
            "\(maximumReaders) readers are already subscribed to this node's events",
            remedy: "use another node: all of them show the whole cluster")
    }
}
