import Foundation
import MillraceServer
import Synchronization

/// Reads and acknowledges a node's journal on a thread of its own. It takes only the cursor from each page, since a
/// real reader would not share the nodes' processors.
final class JournalReader: Sendable {
    private let isStopping = Atomic<Bool>(false)

    /// Runs `body` beside a reader, which then reads the rest. Throws if it has failed, or has missed lines.
    static func beside<Value>(port: Int, _ body: () async throws -> Value) async throws -> Value {
        let reader = JournalReader()
        let reading = Task {
            try await withCheckedThrowingContinuation { (done: CheckedContinuation<Void, any Error>) in
                Thread.detachNewThread { done.resume(with: Result { try reader.run(port: port) }) }
            }
        }
        defer { reader.isStopping.store(true, ordering: .relaxed) }
        let value: Value = try await body()
        reader.isStopping.store(true, ordering: .relaxed)
        try await reading.value
        return value
    }

    /// Reads and acknowledges all lines that wait, on this thread, and gives each page's JSON to `onPage`.
    static func drain(port: Int, onPage: (String) -> Void) throws {
        let reader = JournalReader()
        reader.isStopping.store(true, ordering: .relaxed)
        try reader.run(port: port, onPage: onPage)
    }

    private func run(port: Int, onPage: (String) -> Void = { _ in }) throws {
        let connection = try LatencyProbe(port: port, patience: 60)
        while true {
            let isLast: Bool = isStopping.load(ordering: .relaxed)
            let (status, page): (Int, String) = try connection.call("GET /v1/journal?top=10000")
            // The fields are in no promised order, but only the lines are long.
            let ends: String = [page.utf8.prefix(200), page.utf8.suffix(200)].map {
                String(decoding: $0, as: UTF8.self)
            }.joined(separator: "\n")
            guard status == 200, !ends.contains(#""missed""#), let next = ends.firstMatch(of: #/"next":"([^"\n]+)"/#)?.1
            else { throw StartFailure(.failed, "the journal's reader got \(status), or has missed lines: \(ends)") }
            let answer: (status: Int, body: String) = try connection.call(
                "POST /v1/journal/acknowledge", body: #"{"through":"\#(next)"}"#)
            guard answer.status == 200 else { throw StartFailure(.failed, "the journal's reader got \(answer)") }
            onPage(page)
            if isLast, ends.contains(#""lines":[]"#) { return }
            Thread.sleep(forTimeInterval: 0.02)
        }
    }
}
