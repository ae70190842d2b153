import HummingbirdCore
import MillraceAccessTokens
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore
import ServiceLifecycle
import Synchronization

/// Answers `GET /v1/notices`, and holds the answer back while there is no news.
final class NoticeRoute: Sendable {
    /// The maximum number of calls that wait at a node.
    static let maximumWaiting: Int = 256
    /// The maximum of `waitMs`. Proxies, and this server, close a connection that is silent for much longer.
    static let maximumWaitMs: Int = 60_000
    /// The maximum number of notices in an answer.
    static let maximumTop: Int = 1_000
    /// How often a call that waits looks for news.
    private static let pause: Duration = .milliseconds(100)

    /// What the parameters ask for.
    private struct Question {
        var start: NoticeStart = .oldest
        var wait: Duration = .zero
        var rule: String?
        var top: Int = NoticeRoute.maximumTop
    }

    private let control: any NodeControl
    private let waiting: Atomic<Int> = Atomic(0)

    init(control: any NodeControl) { self.control = control }

    /// `identify` is asked before each look, so that an access token that is withdrawn gets no further notice.
    func respond(
        _ query: [(name: String, value: String)], client channel: any Channel, identify: () throws(Problem) -> Caller
    ) async throws(Problem) -> Response {
        try identify().needSomeKeyChanges()
        var question: Question = try Self.question(query)
        if let rule = question.rule { try identify().needToListKeys(ofRule: rule) }
        // Otherwise a reader would wait at a node that is cut off, and never learn that there is news.
        guard await control.catchUp() else {
            throw .unavailable("this node may have missed notices", remedy: "try again, or at another node")
        }
        if let rule = question.rule { _ = try await control.rule(named: rule) }
        var page: NoticePage = try await look(question, for: identify())
        guard page.isEmpty, question.wait > .zero else { return AdminRoutes.ok(encoding: NoticeList(page)) }

        defer { waiting.subtract(1, ordering: .relaxed) }
        guard waiting.add(1, ordering: .relaxed).newValue <= Self.maximumWaiting else {
            throw .unavailable(
                "\(Self.maximumWaiting) calls already wait for notices at this node",
                remedy: "use another node: all of them have the same notices")
        }
        let (end, hangUp): (ContinuousClock.Instant, HangUp) = (.now + question.wait, HangUp())
        InboundCloseWatcher.set(channel) { hangUp.hasHappened.store(true, ordering: .relaxed) }
        defer { InboundCloseWatcher.set(channel, nil) }
        while page.isEmpty, .now < end {
            guard (try? await Task.sleep(until: min(end, .now + Self.pause))) != nil, !Task.isShuttingDownGracefully,
                !hangUp.hasHappened.load(ordering: .relaxed)
            else { break }
            question.start = .after(page.next)
            page = try await look(question, for: identify())
        }
        return AdminRoutes.ok(encoding: NoticeList(page))
    }

    /// Whether the caller has disconnected. Its event loop sets this.
    private final class HangUp: Sendable {
        let hasHappened: Atomic<Bool> = Atomic(false)
    }

    private func look(_ question: Question, for caller: Caller) async throws(Problem) -> NoticePage {
        try caller.needSomeKeyChanges()
        let page: NoticePage? = await control.notices(from: question.start, top: question.top) { rule in
            question.rule ?? rule == rule && caller.seesKeyChanges(ofRule: rule)
        }
        guard let page else { throw .unavailable("the node is stopping", remedy: "send the request to another node") }
        return page
    }

    private static func question(_ query: [(name: String, value: String)]) throws(Problem) -> Question {
        var question = Question()
        for (name, value) in query {
            switch name {
            case "rule": question.rule = value
            case "top": question.top = try AdminRoutes.top(value, maximum: maximumTop)
            case "after": question.start = try start(value)
            case "waitMs":
                guard let wait = Int(value), (0...maximumWaitMs).contains(wait) else {
                    throw .malformed(
                        "the parameter 'waitMs' is '\(value.prefix(40))'",
                        remedy: "use a whole number from 0 to \(maximumWaitMs)")
                }
                question.wait = .milliseconds(wait)
            default: throw AdminRoutes.unknownParameter(name, possible: "'after', 'waitMs', 'rule' and 'top'")
            }
        }
        return question
    }

    private static func start(_ text: String) throws(Problem) -> NoticeStart {
        if text.isEmpty { return .oldest }
        if text == "now" { return .now }
        guard let cursor = Notice.Cursor(text) else {
            throw KeyRoutes.refusal(
                "the cursor in 'after' is damaged", remedy: "use 'next' of the last answer, unchanged, or 'now'")
        }
        return .after(cursor)
    }
}

extension NoticePage {
    /// Whether it tells a reader nothing.
    fileprivate var isEmpty: Bool { notices.isEmpty && !missed }
}

extension NoticeList {
    fileprivate init(_ page: NoticePage) {
        let entries: [Entry] = page.notices.map { entry in
            let notice: Notice = entry.notice
            return Entry(
                rule: notice.rule, key: KeyText.text(of: notice.key), per: QuotaText.render(notice.period),
                end: TimeText.render(notice.end), percent: notice.percent, at: TimeText.render(notice.at),
                cursor: entry.cursor.description)
        }
        self.init(notices: entries, next: page.next.description, hasMissed: page.missed)
    }
}
