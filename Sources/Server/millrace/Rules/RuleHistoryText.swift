import Foundation
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceServer
import MillraceTerminalOutput

/// A node's answer to `GET /v1/history`, as human-readable text.
struct RuleHistoryText {
    private(set) var lines: [String] = []

    /// One change of a rule or of a domain, or a rule's move to the log.
    private struct Entry {
        var version: UInt64
        var atMs: Int64
        var by: String
        var lines: [String]
    }

    /// The newest `top` changes.
    init(_ data: Data, top: Int) throws(StartFailure) {
        guard let answer = try? JSONDecoder().decode(Answer.self, from: data) else {
            throw StartFailure(.failed, "the answer is not the history of a Millrace node")
        }
        let domains: [Entry] = (answer.domainChanges ?? []).map {
            Entry(version: $0.version, atMs: $0.atMs, by: $0.by, lines: $0.difference.lines)
        }
        let rules: [Entry] = answer.changes.reversed().map {
            let isKnown: Bool = [$0.before, $0.after].allSatisfy { $0 == nil || $0?.rule != nil }
            let lines: [String] = RuleDifference.lines(from: $0.before?.rule, to: $0.after?.rule)
            let unseen: [String] = [
                "~ \($0.rule)", "    ~ the offsets of a time zone, the order of addresses, or an erased key",
            ]
            return Entry(
                version: $0.version, atMs: $0.atMs, by: $0.by,
                lines: !isKnown ? ["? \($0.rule)"] : lines.isEmpty ? unseen : lines)
        }
        let moves: [Entry] = (answer.moves ?? []).map {
            Entry(
                version: $0.version, atMs: $0.atMs, by: $0.by,
                lines: ["~ \($0.rule) moved to the log, after \($0.cause)".visible])
        }
        let all: [Entry] = (domains + rules + moves).sorted { $0.version > $1.version }
        var last: String?
        for entry in all.prefix(top) {
            // Earlier releases remember the author only with the rules.
            let heading: String = RuleHistoryText.heading(rules.first { $0.version == entry.version } ?? entry)
            if heading != last { lines.append(heading) }
            last = heading
            lines += entry.lines.map { "  " + $0 }
        }
        if all.count >= top { lines.append("… --top shows more than these \(top) changes") }
    }

    private static func heading(_ entry: Entry) -> String {
        let time: String =
            entry.atMs == 0 ? "" : Date(timeIntervalSince1970: Double(entry.atMs) / 1000).ISO8601Format() + "  "
        return "version \(entry.version)  \(time)\(entry.by.isEmpty ? "unknown" : entry.by.visible)"
    }
}

private struct Answer: Decodable {
    struct DomainChange: Decodable {
        private struct Head: Decodable {
            var version: UInt64
            var atMs: Int64
            var by: String
        }

        var version: UInt64
        var atMs: Int64
        var by: String
        var difference: DomainDifference

        init(from decoder: any Decoder) throws {
            let head = try Head(from: decoder)
            (version, atMs, by, difference) = (head.version, head.atMs, head.by, try DomainDifference(from: decoder))
        }
    }

    struct Change: Decodable {
        var version: UInt64
        var atMs: Int64
        var by: String
        var rule: String
        var before: RuleObject?
        var after: RuleObject?
    }

    struct Move: Decodable {
        var version: UInt64
        var atMs: Int64
        var by: String
        var rule: String
        var cause: String
    }

    var changes: [Change]
    var moves: [Move]?
    var domainChanges: [DomainChange]?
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
