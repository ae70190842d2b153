import HTTPTypes
import HummingbirdCore
import MillraceAccessTokens
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore

/// Answers `GET /v1/notices`.
struct NoticeRoute: Sendable {
    /// The maximum number of notices in an answer.
    static let maximumTop: Int = 1_000

    /// What the parameters ask for.
    private struct Question {
        var start: ReaderStart = .oldest
        var wait: Duration = .zero
        var rule: String?
        var top: Int = NoticeRoute.maximumTop
    }

    private let control: any NodeControl
    private let poll = LongPoll(for: "notices")

    init(control: any NodeControl) { self.control = control }

    /// `identify` is asked before each look, so that an access token that is withdrawn gets no further notice.
    func respond(
        _ query: [(name: String, value: String)], _ head: HTTPRequest, client channel: any Channel,
        identify: () throws(Problem) -> Caller
    ) async throws(Problem) -> Response {
        try identify().needSomeKeyChanges()
        let question: Question = try Self.question(query)
        if let rule = question.rule { try identify().needToListKeys(ofRule: rule) }
        // Otherwise a reader would wait at a node that is cut off, and never learn that there is news.
        guard await control.catchUp() else {
            throw .unavailable("this node may have missed notices", remedy: "try again, or at another node")
        }
        if let rule = question.rule { _ = try await control.rule(named: rule, for: identify()) }
        let page: NoticePage = try await poll.page(within: question.wait, client: channel) {
            !$0.isEmpty
        } look: {
            (last: NoticePage?) throws(Problem) in
            try await look(from: last.map { .after($0.next) } ?? question.start, question, for: identify())
        }
        return AdminRoutes.ok(encoding: NoticeList(page))
    }

    private func look(from start: ReaderStart, _ question: Question, for caller: Caller) async throws(Problem)
        -> NoticePage
    {
        try caller.needSomeKeyChanges()
        let page: NoticePage? = await control.notices(
            from: start, top: question.top
        ) { rule in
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
            case "after": question.start = try ReaderStart(after: value)
            case "waitMs": question.wait = try LongPoll.wait(value)
            default: throw AdminRoutes.unknownParameter(name, possible: "'after', 'waitMs', 'rule' and 'top'")
            }
        }
        return question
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
                end: TimeText.render(notice.end), percent: notice.percent > 0 ? notice.percent : nil,
                credits: notice.credits, cap: notice.cap, refused: notice.isRefusal ? true : nil,
                at: TimeText.render(notice.at), cursor: entry.cursor.description)
        }
        self.init(notices: entries, next: page.next.description, hasMissed: page.missed)
    }
}
