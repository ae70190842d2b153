import MillraceLimiterCore
import NIOCore
import ServiceLifecycle
import Synchronization

/// Holds the answer to a reader back while there is no news. Notices and the journal each have one.
final class LongPoll: Sendable {
    /// The maximum number of calls that wait.
    static let maximumWaiting: Int = 256
    /// The maximum of `waitMs`. Proxies, and this server, close a connection that is silent for much longer.
    static let maximumWaitMs: Int = 60_000
    /// How often a call that waits looks for news.
    private static let pause: Duration = .milliseconds(100)

    /// What the readers wait for, as a plural for messages.
    private let subject: String
    private let waiting: Atomic<Int> = Atomic(0)
    private let pages: PageQueue = PageQueue()

    init(for subject: String) { self.subject = subject }

    /// Reads the parameter `waitMs`.
    static func wait(_ value: String) throws(Problem) -> Duration {
        guard let wait = Int(value), (0...maximumWaitMs).contains(wait) else {
            throw .malformed(
                "the parameter 'waitMs' is '\(value.prefix(40))'",
                remedy: "use a whole number from 0 to \(maximumWaitMs)")
        }
        return .milliseconds(wait)
    }

    /// Returns the first page that has news, or the last one when the time is over or the node stops.
    ///
    /// `look` gets the page before, so that it can go on behind it.
    func page<Page>(
        within wait: Duration, client channel: any Channel, hasNews: (Page) -> Bool,
        look: (Page?) async throws(Problem) -> Page
    ) async throws(Problem) -> Page {
        await RequestMemory.current?.beginPage(in: pages)
        var page: Page = try await look(nil)
        guard !hasNews(page), wait > .zero else { return page }

        defer { waiting.subtract(1, ordering: .relaxed) }
        guard waiting.add(1, ordering: .relaxed).newValue <= Self.maximumWaiting else {
            throw .unavailable(
                "\(Self.maximumWaiting) calls already wait for \(subject) at this node",
                remedy: "use another node: all of them have the same \(subject)")
        }
        let (end, hangUp): (ContinuousClock.Instant, HangUp) = (.now + wait, HangUp())
        InboundCloseWatcher.set(channel) { hangUp.hasHappened.store(true, ordering: .relaxed) }
        defer { InboundCloseWatcher.set(channel, nil) }
        while !hasNews(page), .now < end {
            RequestMemory.current?.endPage()
            guard (try? await Task.sleep(until: min(end, .now + Self.pause))) != nil, !Task.isShuttingDownGracefully,
                !hangUp.hasHappened.load(ordering: .relaxed)
            else { break }
            await RequestMemory.current?.beginPage(in: pages)
            page = try await look(page)
        }
        return page
    }

    /// Whether the caller has disconnected. Its event loop sets this.
    private final class HangUp: Sendable {
        let hasHappened: Atomic<Bool> = Atomic(false)
    }
}

extension ReaderStart {
    /// Reads the parameter `after`.
    init(after text: String) throws(Problem) {
        guard let start = text.isEmpty ? .oldest : text == "now" ? .now : Notice.Cursor(text).map(Self.after) else {
            throw KeyRoutes.refusal(
                "the cursor in 'after' is damaged", remedy: "use 'next' of the last answer, unchanged, or 'now'")
        }
        self = start
    }
}
