import HTTPTypes
import HummingbirdCore
import MillraceAccessTokens
import MillraceAdminAPI
import MillraceLimiterCore
import NIOCore

/// Answers the journal's readers and their operators: the paths below `/v1/journal`.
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
        var reader: String = JournalChange.defaultReader
        for (name, value) in query {
            switch name {
            case "after": start = try ReaderStart(after: value)
            case "reader": reader = try Self.checked(reader: value)
            case "waitMs": wait = try LongPoll.wait(value)
            case "top": top = try AdminRoutes.top(value, maximum: JournalPage.maximumTop)
            default: throw AdminRoutes.unknownParameter(name, possible: "'after', 'reader', 'waitMs' and 'top'")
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
            let answer: JournalAnswer = await control.journal(
                from: last.map { .after($0.next) } ?? start, top: top, for: reader)
            guard case .page(let page) = answer else { throw Self.problem(answer, of: "the reading") }
            return page
        }
        let body: ByteBuffer =
            page.count == 0
            ? JournalJSON.text(of: page) : try await rendering.run(for: identify()) { JournalJSON.text(of: page) }
        return AdminRoutes.ok(body, type: "application/json")
    }

    func acknowledge(_ body: ByteBuffer) async throws(Problem) -> Response {
        let (text, reader) = try KeyRoutes.scan(body, like: #"{"through":"CURSOR"}"#, JournalBody.acknowledgement)
        guard let cursor = JournalPage.Cursor(text) else {
            throw KeyRoutes.refusal(
                "the cursor in 'through' is damaged", remedy: "use a line's 'cursor' or an answer's 'next', unchanged")
        }
        let answer: JournalAnswer = await control.acknowledgeJournal(
            through: cursor, by: try Self.checked(reader: reader))
        guard case .acknowledged(let waiting, let used) = answer else {
            throw Self.problem(answer, of: "the acknowledgement")
        }
        var json = JSONText()
        json.object { json in
            json.field("waiting", waiting)
            json.field("outboxUsed", JournalStatus.hundredths(used))
        }
        return AdminRoutes.ok(json)
    }

    func readers() async throws(Problem) -> Response {
        guard await control.catchUp(), let figures = await control.journalFigures() else {
            throw .unavailable("this node may have missed changes", remedy: "try again, or at another node")
        }
        return AdminRoutes.ok(encoding: JournalStatus(figures))
    }

    /// Adds a reader, or removes it.
    func change(reader text: String, _ method: HTTPRequest.Method) async throws(Problem) -> Response {
        let name: String = try Self.checked(reader: text)
        try await make(method == .put ? .addReader(name) : .removeReader(name))
        return AdminRoutes.ok(encoding: ["name": name])
    }

    func changeSettings(_ body: ByteBuffer) async throws(Problem) -> Response {
        let choice: JournalChange.WhenFull = try KeyRoutes.scan(
            body, like: #"{"whenFull":"drop"}"#, JournalBody.settings)
        try await make(.whenFull(choice))
        return AdminRoutes.ok(encoding: ["whenFull": choice.rawValue])
    }

    func replay(_ body: ByteBuffer, id: Invocation?, by caller: Caller, through keys: KeyRoutes) async throws
        -> Response
    {
        guard let id else {
            throw Problem.malformed(
                "a replay needs an 'Idempotency-Key', or its repeat would count again", remedy: "send one")
        }
        let example: String = #"{"rule":"api","key":"ann","lines":[{"window":"2027-01-01T00:00:00Z","tokens":5}]}"#
        var request: KeyRequest = try await rendering.run(for: caller, bytes: body.readableBytes) {
            Result { try KeyRoutes.scan(body, like: example, JournalBody.replay) }
        }.get()
        request.idempotencyKey = id.key
        let answer: KeyAnswer = try await keys.submit(request, by: caller)
        return AdminRoutes.ok(encoding: ["replayed": request.items.count]).marked(replayed: !answer.hasChanged)
    }

    /// Answers `POST /v1/restore/close`.
    func closeRestore(_ query: [(name: String, value: String)], for caller: Caller) async throws(Problem) -> Response {
        var rule: String?
        for (name, value) in query {
            guard name == "rule" else { throw AdminRoutes.unknownParameter(name, possible: "'rule'") }
            rule = try await control.rule(named: value, for: caller).name
        }
        try await make(.closeRestore(rule: rule))
        return AdminRoutes.ok(encoding: ["closed": true])
    }

    private func make(_ change: JournalChange) async throws(Problem) {
        let answer: JournalAnswer = await control.changeJournal(change)
        guard answer == .changed else { throw Self.problem(answer, of: "the change") }
    }

    private static func checked(reader name: String) throws(Problem) -> String {
        guard JournalChange.isName(name) else {
            throw .malformed(
                "'\(name.prefix(80))' is not a valid name for a reader",
                remedy: "use 1 to \(JournalChange.maximumNameLength) letters, digits, '.', '_', ':' and '-'")
        }
        return name
    }

    private static func problem(_ answer: JournalAnswer, of request: String) -> Problem {
        if case .unavailable(let cause) = answer { return .unconfirmed(request, cause: cause) }
        if answer == .tooManyReaders {
            return KeyRoutes.refusal(
                "the journal has \(JournalChange.maximumReaders) readers already",
                remedy: "remove one with 'millrace journal readers --remove NAME'")
        }
        return Problem(
            status: .unprocessableContent, name: "foreign-cursor", title: "The cursor is not one of this journal",
            detail: "the cursor is of another cluster or of the notices, or it lies beyond the journal's last line",
            remedy: "check the nodes' addresses; to begin with this cluster's oldest line, read without 'after'")
    }
}
