import HTTPTypes
import HummingbirdCore
import MillraceAccessTokens
import MillraceLimiterCore
import NIOCore

/// Answers the journal's reader: `GET /v1/journal`, and `POST /v1/journal/acknowledge`.
struct JournalRoutes: Sendable {
    /// The number of lines in an answer, unless the reader names another.
    static let defaultTop: Int = 1_000

    let control: any NodeControl
    private let poll = LongPoll(for: "lines of the journal")
    private let rendering = WorkQueue()

    init(control: any NodeControl) { self.control = control }

    /// `identify` is asked before each look, so that an access token that is withdrawn gets no further line.
    func read(
        _ query: [(name: String, value: String)], client channel: any Channel, identify: () throws(Problem) -> Caller
    ) async throws(Problem) -> Response {
        try identify().need(.journal)
        var (start, wait, top): (ReaderStart, Duration, Int) = (.oldest, .zero, Self.defaultTop)
        for (name, value) in query {
            switch name {
            case "after": start = try ReaderStart(after: value)
            case "waitMs": wait = try LongPoll.wait(value)
            case "top": top = try AdminRoutes.top(value, maximum: JournalPage.maximumTop)
            default: throw AdminRoutes.unknownParameter(name, possible: "'after', 'waitMs' and 'top'")
            }
        }
        // Otherwise a reader would wait at a node that is cut off, and never learn that there is news.
        guard await control.catchUp() else {
            throw .unavailable("this node may have missed lines", remedy: "try again, or at another node")
        }
        let page: JournalPage = try await poll.page(within: wait, client: channel) {
            $0.count > 0 || $0.missed
        } look: {
            (last: JournalPage?) throws(Problem) in
            try identify().need(.journal)
            let answer: JournalAnswer = await control.journal(from: last.map { .after($0.next) } ?? start, top: top)
            guard case .page(let page) = answer else { throw Self.problem(answer, of: "the reading") }
            return page
        }
        let body: ByteBuffer =
            page.count == 0
            ? JournalJSON.text(of: page) : try await rendering.run(for: identify()) { JournalJSON.text(of: page) }
        return AdminRoutes.ok(body, type: "application/json")
    }

    func acknowledge(_ body: ByteBuffer) async throws(Problem) -> Response {
        let text: String = try KeyRoutes.scan(body, like: #"{"through":"CURSOR"}"#, KeyBody.acknowledgement)
        guard let cursor = JournalPage.Cursor(text) else {
            throw KeyRoutes.refusal(
                "the cursor in 'through' is damaged", remedy: "use a line's 'cursor' or an answer's 'next', unchanged")
        }
        let answer: JournalAnswer = await control.acknowledgeJournal(through: cursor)
        guard case .acknowledged(let waiting) = answer else { throw Self.problem(answer, of: "the acknowledgement") }
        return AdminRoutes.ok(encoding: ["waiting": waiting])
    }

    private static func problem(_ answer: JournalAnswer, of request: String) -> Problem {
        if case .unavailable(let cause) = answer { return .unconfirmed(request, cause: cause) }
        return Problem(
            status: .unprocessableContent, name: "foreign-cursor", title: "The cursor is not one of this journal",
            detail: "the cursor is of another cluster or of the notices, or it lies beyond the journal's last line",
            remedy: "check the nodes' addresses; to begin with this cluster's oldest line, read without 'after'")
    }
}
