import MillraceLimiterCore

@testable import MillraceAccounts
@testable import MillraceJudge

extension Ledger {
    /// A request as nodes of this version make it: with its key, and perhaps an id.
    func named(_ cost: Int64, key: String = "k", id: String? = nil) -> AccountRequest {
        var request = request(cost: cost, key: key)
        request.key = KeyBytes(Array(key.utf8))
        let directory = RuleDirectory(
            rules: rules.map { VersionedRule(rule: $0, version: 1) }, hash: Ledger.hash, drift: .standard)
        let name = Array("api".utf8)
        let call = Call(taking: cost, from: directory.bucket(rule: name.span.bytes, key: name.span.bytes)!, key: name)
        request.id = CallID(of: call.idempotent(by: id.flatMap { IdempotencyKey($0) }).request)
        return request
    }

    @discardableResult
    mutating func take(_ cost: Int64, key: String = "k", id: String? = nil) -> AccountAnswer {
        guard case .answer(let answer) = apply(.request(named(cost, key: key, id: id))) else {
            preconditionFailure("no answer")
        }
        return answer
    }

    mutating func page(_ ask: (inout KeyQuery) -> Void = { _ in }) -> KeyPage {
        var query = KeyQuery()
        ask(&query)
        _ = apply(.readClock)
        guard case .listed(let page) = table.page(query, ofRule: "api") else { preconditionFailure("no page") }
        return page
    }

    mutating func usage(_ window: KeyQuery.Window) -> [WindowUsage] { page { $0.usage = window }.keys.flatMap(\.usage) }
}

extension KeyPage {
    var names: [String] { keys.map { String(decoding: $0.key, as: UTF8.self) } }
}
