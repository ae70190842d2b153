import Foundation
import MillraceLimiterCore
import MillraceServer
import MillraceTerminalOutput

/// Stores the rows of a table in a cluster, a batch at a time.
struct KeyUpload {
    let client: HTTPClient
    let rule: String
    /// An idempotency key belongs to a request's first key, so all batches can have the same.
    let id: String?
    /// The cluster's time before the first batch.
    let start: Date
    /// The rows whose end has passed, as only a node could tell.
    private(set) var passedEnds: RowWarning = RowWarning()

    /// An end that is further away than this does not pass during an upload.
    private static let longest: TimeInterval = 3_600

    init(client: HTTPClient, rule: String, id: String?, start: Date) {
        (self.client, self.rule, self.id, self.start) = (client, rule, id, start)
    }

    mutating func store(_ table: KeyTable) async throws {
        let progress = CommandProgress("key load", total: table.rows.count)
        defer { progress.end() }
        for batch in table.batches {
            do { try await store(batch) } catch  where batch.startIndex > 0 {
                let (first, last): (Int, Int) = (batch[batch.startIndex].line, batch[batch.endIndex - 1].line)
                throw StartFailure(
                    .failed,
                    "lines \(first) to \(last): \(error)\n  the rows before line \(first) are stored: load the file again"
                        + (id.map { " with --id '\($0.visible)'" } ?? ""))
            }
            progress.advance(by: batch.count)
        }
    }

    /// A node refuses a whole batch for one end that has passed. Then the rows that end about now go one by one.
    private mutating func store(_ batch: ArraySlice<KeyTable.Row>) async throws {
        guard try await !isAccepted(batch) else { return }
        let soon: TimeInterval = start.timeIntervalSince1970 + Self.longest
        func endsSoon(_ row: KeyTable.Row) -> Bool { row.possibleEnds?.lowerBound ?? .infinity <= soon }
        let others: [KeyTable.Row] = batch.filter { !endsSoon($0) }
        if !others.isEmpty { try await send(others[...]) }
        for row in batch where endsSoon(row) {
            guard try await !isAccepted([row]) else { continue }
            try await send([row.afterItsEnd])
            passedEnds.add(line: row.line, KeyTable.passedEnd)
        }
    }

    /// Sends rows. Returns false if nothing is stored because an end has passed.
    private func isAccepted(_ rows: ArraySlice<KeyTable.Row>) async throws -> Bool {
        do { try await send(rows) } catch  where "\(error)".contains(KeyRequest.endInThePast) { return false }
        return true
    }

    private func send(_ rows: ArraySlice<KeyTable.Row>) async throws {
        _ = try await client.change("PUT", "/v1/rules/\(rule)/keys", body: KeyTable.json(rows), id: id)
    }
}
