import Foundation
import LimiterCore
import MillraceServer
import RuleFiles

/// A node's answer to `GET /v1/history`, as human-readable text.
struct RuleHistoryText {
    private(set) var lines: [String] = []

    init(_ data: Data) throws(StartFailure) {
        guard let answer = try? JSONDecoder().decode(Answer.self, from: data) else {
            throw StartFailure(.failed, "the answer is not the history of a Millrace node")
        }
        var last: UInt64?
        for change in answer.changes {
            if change.version != last {
                let time = Date(timeIntervalSince1970: Double(change.atMs) / 1000).ISO8601Format()
                lines.append("version \(change.version)  \(time)  \(change.by.isEmpty ? "unknown" : change.by)")
                last = change.version
            }
            switch (change.before?.rule, change.after?.rule) {
            case (nil, let new?): lines.append("  + \(new.summary)")
            case (let old?, nil): lines.append("  - \(old.summary)")
            case (let old?, let new?):
                lines += [
                    "  ~ \(change.rule)", "      was: \(RuleFile.json(old))", "      is:  \(RuleFile.json(new))",
                ]
            case (nil, nil): lines.append("  ? \(change.rule)")
            }
        }
    }
}

private struct Answer: Decodable {
    struct Change: Decodable {
        var version: UInt64
        var atMs: Int64
        var by: String
        var rule: String
        var before: RuleObject?
        var after: RuleObject?
    }

    var changes: [Change]
}

/// A rule as `GET /v1/rules` shows it. Rules files have the same form, so this uses their parser.
private struct RuleObject: Decodable {
    /// Nil if this program does not understand the rule.
    let rule: Rule?

    init(from decoder: any Decoder) throws {
        let json = try JSONEncoder().encode(JSONValue(from: decoder))
        rule = try? RuleFile.parseOne(json: String(decoding: json, as: UTF8.self), file: "answer")
    }
}

/// Any JSON.
private enum JSONValue: Codable {
    case null
    case flag(Bool)
    case number(Int64)
    case text(String)
    case list([JSONValue])
    case object([String: JSONValue])

    init(from decoder: any Decoder) throws {
        let value = try decoder.singleValueContainer()
        if value.decodeNil() {
            self = .null
        } else if let flag = try? value.decode(Bool.self) {
            self = .flag(flag)
        } else if let number = try? value.decode(Int64.self) {
            self = .number(number)
        } else if let text = try? value.decode(String.self) {
            self = .text(text)
        } else if let list = try? value.decode([JSONValue].self) {
            self = .list(list)
        } else {
            self = .object(try value.decode([String: JSONValue].self))
        }
    }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        switch self {
        case .null: try container.encodeNil()
        case .flag(let flag): try container.encode(flag)
        case .number(let number): try container.encode(number)
        case .text(let text): try container.encode(text)
        case .list(let list): try container.encode(list)
        case .object(let object): try container.encode(object)
        }
    }
}
