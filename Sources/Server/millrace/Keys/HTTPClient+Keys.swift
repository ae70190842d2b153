import Foundation
import MillraceAdminAPI
import MillraceServer
import MillraceTerminalOutput
import NIOHTTP1

/// The requests about keys that take more than one exchange.
extension HTTPClient {
    /// For how long a request that is safe to repeat is sent again.
    private static let patience: Duration = .seconds(15)

    /// Nil if the node is of an earlier release, or has no such rule.
    func plans(ofRule rule: String) async throws -> [PlanList.Entry]? {
        try await answerIfKnown("/v1/rules/\(rule)/plans").map {
            try JSONDecoder().decode(PlanList.self, from: $0.body).plans
        }
    }

    /// Calls `take` with the body of each page of a list, which returns its number of rows. `path` has a query.
    func readPages(_ path: String, progress: CommandProgress, _ take: (Data) throws -> Int) async throws {
        var (next, rows, isIncomplete): (String?, Int, Bool) = ("", 0, false)
        defer { progress.end() }
        while let after = next {
            let answer: Answer
            do {
                answer = try await repeating { try await send("GET", path + "&top=5000&after=" + after, body: nil) }
                    .answer
                if answer.status == 405 || answer.says("unknown-path") {
                    throw StartFailure(.failed, "the node at \(answer.node) is too old to list keys: upgrade it")
                }
                if answer.says("unknown parameter 'per'") {
                    throw StartFailure(.failed, "the node at \(answer.node) is too old for --per: upgrade it")
                }
                guard answer.status == 200, answer.headers.contains(name: KeyList.progressField) else {
                    throw failure(answer)
                }
            } catch  where !after.isEmpty {
                throw StartFailure(.failed, "\(error)\n  the output is incomplete: run the command again")
            }
            if isatty(STDOUT_FILENO) == 1 { progress.end() }
            rows += try take(answer.body)
            next = answer.headers.first(name: KeyList.nextField)
            isIncomplete = isIncomplete || answer.headers.contains(name: KeyList.incompleteField)
            let part: Double = answer.headers.first(name: KeyList.progressField).flatMap { Double($0) } ?? 0
            progress.advance("\(Int(exactly: (100 * part).rounded()) ?? 0) %, \(KeyStatusText.count(rows, "line"))")
        }
        guard isIncomplete else { return }
        progress.end()
        warn(
            "this list is incomplete: an earlier release has stored keys without their names. Each gets its name at "
                + "its next request, or from 'millrace key load'")
    }

    /// Grants tokens once, however often it must ask. Without an `id`, it makes one.
    func grant(_ tokens: UInt64, isLasting: Bool, id given: String?, at path: String) async throws -> Answer {
        let id: String = given ?? UUID().uuidString
        // A node of an earlier release would ignore the id. This field makes it refuse the request instead.
        let body = Data(#"{"tokens":\#(tokens),"lasting":\#(isLasting)}"#.utf8)
        func unknown(_ error: any Error) -> StartFailure {
            StartFailure(
                .failed, "\(error)\n  the grant may have happened: repeat the command with --id '\(id.visible)'")
        }
        var (answer, isFirst): (Answer, Bool)
        do { (answer, isFirst) = try await repeating { try await send("POST", path, body: body, id: id) } } catch {
            throw unknown(error)
        }
        if answer.needsUpgrade, isFirst {
            guard given == nil, !isLasting else {
                throw StartFailure(.failed, "some nodes are too old for --lasting and --id: upgrade all nodes")
            }
            return try await self.answer("POST", path, body: Data(#"{"tokens":\#(tokens)}"#.utf8))
        }
        guard answer.status == 200 else {
            throw isFirst && answer.status < 500 ? failure(answer) : unknown(failure(answer))
        }
        // Its own repeats are no news.
        if given == nil { answer.headers.remove(name: Answer.replayedField) }
        return answer
    }

    private func repeating(_ request: () async throws -> Answer) async throws -> (answer: Answer, isFirst: Bool) {
        let end: ContinuousClock.Instant = .now + HTTPClient.patience
        var isFirst: Bool = true
        while true {
            do {
                let answer: Answer = try await request()
                if answer.status < 500 || answer.needsUpgrade || .now >= end { return (answer, isFirst) }
            } catch is StartFailure where .now < end {}
            isFirst = false
            try await Task.sleep(for: .milliseconds(500))
        }
    }
}

extension HTTPClient.Answer {
    fileprivate static let replayedField: String = "Idempotent-Replayed"

    var isReplayed: Bool { headers.contains(name: Self.replayedField) }

    fileprivate var needsUpgrade: Bool { says("unknown field 'lasting'") || status == 503 && says(": upgrade") }

    fileprivate func says(_ problem: String) -> Bool {
        status >= 400 && String(decoding: body, as: UTF8.self).contains(problem)
    }
}
