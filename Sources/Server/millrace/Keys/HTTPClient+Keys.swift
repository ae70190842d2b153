import Foundation
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceServer
import MillraceTerminalOutput
import NIOHTTP1

/// The requests about keys that take more than one exchange.
extension HTTPClient {
    /// For how long a request that is safe to repeat is sent again.
    private static let patience: Duration = .seconds(15)
    /// Up to so many keys are looked at one by one. For more, it is quicker to list all keys of the rule.
    private static let maximumLooks: Int = 32

    /// Nil if there is no such rule.
    func planList(ofRule rule: String) async throws -> PlanList? {
        let answer: Answer = try await send("GET", "/v1/rules/\(rule)/plans", body: nil)
        if answer.status == 404 { return nil }
        guard answer.status == 200 else { throw failure(answer) }
        return try JSONDecoder().decode(PlanList.self, from: answer.body)
    }

    func plans(ofRule rule: String) async throws -> [PlanList.Entry]? { try await planList(ofRule: rule)?.plans }

    /// Calls `take` with the body of each page of a list, which returns its number of rows. `path` has a query.
    /// Returns a list without rows, which says what the pages lack.
    @discardableResult
    func readPages(_ path: String, top: Int? = nil, progress: CommandProgress, _ take: (Data) throws -> Int)
        async throws -> KeyList
    {
        var (next, rows, gaps): (String?, Int, ListGaps) = ("", 0, ListGaps())
        defer { progress.end() }
        while let after = next {
            let answer: Answer = try await page(path + "&top=\(top ?? 5_000)&after=" + after)
            if isatty(STDOUT_FILENO) == 1 { progress.end() }
            rows += try take(answer.body)
            next = answer.headers.first(name: KeyList.nextField)
            gaps.add(answer.headers)
            let part: Double = answer.headers.first(name: KeyList.progressField).flatMap { Double($0) } ?? 0
            progress.advance("\(Int(exactly: (100 * part).rounded()) ?? 0) %, \(KeyStatusText.count(rows, "line"))")
        }
        progress.end()
        gaps.warnings.forEach(warn)
        return gaps.emptyList
    }

    /// The node's answer about one key.
    func state(of key: [UInt8], inRule rule: String, plan: String?) async throws -> Data {
        try await about(key).get("GET", KeyCommand.path(rule: rule, plan: plan))
    }

    /// Calls `take` with the state of each row's key, in no useful order.
    func look(at rows: [KeyTable.Row], of rule: String, _ take: (KeyTable.Row, KeyStatus) -> Void) async throws {
        func status(of row: KeyTable.Row) async throws -> KeyStatus {
            try JSONDecoder().decode(KeyStatus.self, from: await state(of: row.key, inRule: rule, plan: row.plan))
        }
        guard rows.count > Self.maximumLooks else {
            for row in rows { take(row, try await status(of: row)) }
            return
        }
        var unlisted: [[UInt8]: Int] = Dictionary(uniqueKeysWithValues: rows.indices.map { (rows[$0].key, $0) })
        // Under a rule with secret keys, the list has fingerprints.
        lazy var byFingerprint: [[UInt8]: [UInt8]] = Dictionary(rows.map { (KeyFingerprint.name(of: $0.key), $0.key) })
        { $1 }
        try await readPages("/v1/rules/\(rule)/keys?blocked=false", progress: CommandProgress("keys")) { page in
            let keys: [KeyStatus] = try JSONDecoder().decode(KeyList.self, from: page).keys ?? []
            for status in keys {
                var key: [UInt8] = KeyText.key(of: status.key ?? "")
                if unlisted[key] == nil, KeyFingerprint.isFingerprint(key) { key = byFingerprint[key] ?? key }
                if let i = unlisted.removeValue(forKey: key) { take(rows[i], status) }
            }
            return keys.count
        }
        // Keys of which nothing is stored differ only in their plans.
        var blank: [String?: KeyStatus] = [:]
        for i in unlisted.values.sorted() {
            if blank[rows[i].plan] == nil { blank[rows[i].plan] = try await status(of: rows[i]) }
            if let status = blank[rows[i].plan] { take(rows[i], status) }
        }
    }

    /// One page of a list.
    func page(_ path: String) async throws -> Answer {
        let answer: Answer = try await sendPatiently("GET", path)
        guard answer.status == 200, answer.headers.contains(name: KeyList.progressField) else { throw failure(answer) }
        return answer
    }

    /// Repeats a request while the cluster cannot answer it: for some seconds, or for ever with warnings.
    func sendPatiently(_ method: String, _ path: String, body: Data? = nil, forEver: Bool = false) async throws
        -> Answer
    {
        while true {
            do {
                let answer: Answer = try await repeating { try await send(method, path, body: body) }.answer
                guard forEver, answer.status >= 500 else { return answer }
                throw failure(answer)
            } catch let failure as StartFailure where forEver {
                warn("\(failure)\n  trying again")
            }
        }
    }

    /// Changes keys. With `needsID`, or with an id of the user's, the change happens once however often it is sent.
    func change(_ method: String, _ path: String, body: String?, id: ChangeID, needsID: Bool = false) async throws
        -> Answer
    {
        var answer: Answer = try await change(method, path, body: body, id: id.value(isNeeded: needsID))
        // The command's own repeats are no news.
        if id.given == nil { answer.headers.remove(name: Answer.replayedField) }
        return answer
    }

    /// Repeats the request only if it has an idempotency key.
    func change(_ method: String, _ path: String, body: String?, id: String?) async throws
        -> Answer
    {
        let data: Data? = body.map { Data($0.utf8) }
        var (answer, isFirst): (Answer, Bool)
        func unknown(_ error: any Error) -> any Error {
            guard let id else { return error }
            return StartFailure(
                .failed, "\(error)\n  the change may have happened: repeat the command with --id '\(id.visible)'")
        }
        do {
            (answer, isFirst) = try await repeating(for: id == nil ? .zero : HTTPClient.patience) {
                try await send(method, path, body: data, id: id)
            }
        } catch { throw unknown(error) }
        guard answer.status != 200 else { return answer }
        guard isFirst, answer.status < 500 else { throw unknown(failure(answer)) }
        throw failure(answer)
    }

    private func repeating(for patience: Duration = HTTPClient.patience, _ request: () async throws -> Answer)
        async throws -> (answer: Answer, isFirst: Bool)
    {
        let end: ContinuousClock.Instant = .now + patience
        var isFirst: Bool = true
        while true {
            do {
                let answer: Answer = try await request()
                if answer.status < 500 || .now >= end { return (answer, isFirst) }
            } catch is StartFailure where .now < end {}
            isFirst = false
            try await Task.sleep(for: .milliseconds(500))
        }
    }
}

extension HTTPClient.Answer {
    fileprivate static let replayedField: String = "Idempotent-Replayed"

    var isReplayed: Bool { headers.contains(name: Self.replayedField) }

}
