import Foundation
import TestSupport
import Testing

/// A case of `Tests/Client/middleware-cases.json`, which says what its fields mean.
struct SharedCase: Decodable, CustomTestStringConvertible {
    struct Table: Decodable {
        let rules: [String: Rule]
        let cases: [SharedCase]
    }

    struct Rule: Decodable {
        let quota: Int?
        let rate: Int?
    }

    struct Permit: Decodable {
        let rule: String
        let cost: Int
    }

    struct Limiter: Decodable {
        let rule: String?
        let hasKey: Bool?
        let permits: [Permit]?
        let proxies: Int?
        let cost: Int?
        let countIf: String?
        let labels: [String: String?]?
        let failOpen: Bool?
    }

    struct Problem: Decodable {
        let refusedBy: String?
        let policies: [String]?

        enum CodingKeys: String, CodingKey {
            case refusedBy
            case policies = "violated-policies"
        }
    }

    struct Visit: Decodable {
        let times: Int?
        let from: String?
        let method: String?
        let headers: [String: String]?
        let handler: String?
        let answers: Int?
        let status: Int?
        let error: String?
        let fields: [String: String]?
        let policies: [String]?
        let retryAfter: Bool?
        let problem: Problem?
    }

    static let table: Table = try! JSONDecoder().decode(
        Table.self, from: Data(contentsOf: Repository.file("Tests/Client/middleware-cases.json")))

    let name: String
    let limiters: [Limiter]
    let mounts: Int?
    let isClusterAway: Bool?
    let startError: String?
    let requests: [Visit]?
    let served: Int?
    let billed: [String: [String: Int]]?
    let labels: [String: String]?

    var testDescription: String { name }

    static func expanded(_ text: String) -> String {
        guard let match = text.wholeMatch(of: /(.)\*(\d+)/) else { return text }
        return String(repeating: String(match.1), count: Int(match.2)!)
    }
}
