import Foundation
import MillraceAdminAPI
import MillraceLimiterModel
import Synchronization

/// The model's calls over HTTP.
final class HTTPInterface: ModelInterface {
    let name: String = "HTTP"
    private let ports: [Int]
    private let reservations = Mutex<[Int: String]>([:])

    init(ports: [Int]) { self.ports = ports }

    func canMake(_ call: Model.Call) -> Bool {
        switch call {
        case .put, .delete, .acquire, .reserve, .charge, .key, .usage, .pastUsage, .notices, .undo: true
        case .once(_, let call, _): canMake(call)
        case .commit(let id, _), .progress(let id, _), .renew(let id): reservations.withLock { $0[id] != nil }
        case .throttle, .count, .journal: false
        }
    }

    func answer(to call: Model.Call, at node: Int) throws -> Model.Answer {
        let (line, body) = try request(for: call.plain)
        let headers: [String: String] = ["Idempotency-Key": call.idempotencyKey, "Millrace-Attempt": call.attempt]
            .compactMapValues(\.self)
        let reply: HTTPAnswer = try HTTPCall.send(line, port: ports[node], headers: headers, body: body)
        var answer: Model.Answer = try answer(to: call.plain, in: reply)
        answer.isReplayed = reply.headers["idempotent-replayed"] == "true"
        answer.ended = (reply.json["ended"] as? String).flatMap(Model.Ending.init)
        if reply.status == 404 { answer.progress = reply.json["billed"] as? [Int] }
        return answer
    }

    private func answer(to call: Model.Call, in reply: HTTPAnswer) throws -> Model.Answer {
        let json: [String: Any] = reply.json
        let problem: Substring? = (json["type"] as? String)?.split(separator: ":").last
        switch (reply.status, call) {
        case (200, .key(_, _, _, .erase)): return Model.Answer(.ok)
        case (200, .commit), (200, .key(_, _, _, .refund)):
            var answer = Model.Answer(.ok)
            answer.settled = Model.Settled(
                returned: json["returned"] as? [Int] ?? [json["returned"] as? Int ?? -1],
                isAfterFinalBill: json["afterFinalBill"] as? Bool ?? false)
            return answer
        case (200, .undo):
            var answer = Model.Answer(.ok)
            answer.undo = ((json["reason"] ?? json["outcome"]) as? String).flatMap(Model.Undo.init)
            return answer
        case (200, .progress):
            var answer = Model.Answer(.ok)
            answer.progress = json["used"] as? [Int] ?? [json["used"] as? Int ?? -1]
            return answer
        case (422, .progress): return Model.Answer(.neverPasses)
        case (200, .pastUsage): return try Model.Answer(pastUsage: json)
        case (200, .notices(let rule)): return try Model.Answer(notices: json, of: rule)
        case (200, .key):
            let status = try JSONDecoder().decode(KeyStatus.self, from: Data(reply.body.utf8))
            return Model.Answer(.ok, state: try Model.State(status))
        case (200, .usage):
            var answer = Model.Answer(.ok)
            let rows: [UsageRow] = try JSONDecoder().decode(KeyList.self, from: Data(reply.body.utf8)).usage ?? []
            answer.lines = Set(
                rows.filter { $0.used > 0 }.map { [Int($0.used), Int($0.fromCredits), Int($0.overage)] })
            return answer
        case (422, _) where problem == "idempotency-key-reused": return Model.Answer(.neverPasses)
        // The script knows a replayed reservation by its first number.
        case (200, .reserve(let id, _, _, _)) where reply.headers["idempotent-replayed"] == nil:
            let name: String? = json["id"] as? String
            reservations.withLock { $0[id] = name }
            return Model.Answer(.ok)
        case (200, _): return Model.Answer(.ok)
        case (429, .charge): return Model.Answer(.refused)
        case (422, .charge) where problem != "unknown-plan": return Model.Answer(.refused)
        case (429, _):
            var answer = Model.Answer(.refused, retryAfter: Double(json["retryAfterMs"] as? Int ?? 0) / 1_000)
            if json["needsCredits"] as? Bool == true { answer.retryAfter = Model.Answer.untilCredits }
            if call.permits.count == 1 { answer.blocked = [json["blocked"] as? Bool ?? false] }
            answer.refusedBy =
                switch json["refusedBy"] as? String {
                case "rate": [.rate]
                case "block": [.block]
                case "quota": [.quota(per: json["per"] as? String ?? "")]
                default: []
                }
            return answer
        case (422, _)
        where problem == "cost-above-burst" || problem == "cost-above-quota" || problem == "actual-above-reserved":
            return Model.Answer(.neverPasses)
        case (400, _) where problem == "actual-of-wrong-length": return Model.Answer(.invalid)
        case (404, _), (422, _): return Model.Answer(.invalid)
        default: throw HarnessError("\(reply)")
        }
    }

    private func request(for call: Model.Call) throws -> (line: String, body: String?) {
        switch call {
        case .put(let rule):
            let files: Data = try JSONEncoder().encode(["files": [["name": "script.yaml", "text": rule.file]]])
            return ("PUT /v1/rules?force=true", String(decoding: files, as: UTF8.self))
        case .usage(let rule, let key): return ("GET /v1/rules/\(rule)/usage?prefix=\(key)&per=all", nil)
        case .pastUsage(let rule, let key, let per, let seconds):
            let since: String = max(Date() - seconds, Date(timeIntervalSince1970: 0)).formatted(.iso8601)
            return ("GET /v1/rules/\(rule)/keys/\(key)/usage?per=\(per.text)&since=\(since)&partial=true", nil)
        // The notices of a deleted rule stay, but a request cannot name that rule.
        case .notices: return ("GET /v1/notices", nil)
        case .reserve: return ("POST /v1/reserve", String(call.description.drop { $0 != "{" }))
        case .undo(_, let undone, _): return ("POST /v1/undo", "{\(undone.permits.fields)}")
        case .progress(let id, let used):
            return ("POST /v1/reserve/\(reservations.withLock { $0[id]! })/progress", #"{"used":\#(used.json)}"#)
        case .renew(let id): return ("POST /v1/reserve/\(reservations.withLock { $0[id]! })/renew", nil)
        case .commit(let id, let actual):
            return ("POST /v1/reserve/\(reservations.withLock { $0[id]! })/commit", #"{"actual":\#(actual.json)}"#)
        default:
            // The text of the others is their request.
            let words: [String] = call.description.split(separator: " ", maxSplits: 2).map(String.init)
            return (words[0] + " " + words[1], words.dropFirst(2).first)
        }
    }
}

/// Times are rounded up to a second.
private func time(_ text: String) throws -> Double { try Date(text, strategy: .iso8601).timeIntervalSince1970 - 0.5 }

extension Model.Answer {
    fileprivate init(pastUsage json: [String: Any]) throws {
        self.init(.ok)
        let rows: [UsageRow] = try JSONDecoder().decode(
            [UsageRow].self, from: JSONSerialization.data(withJSONObject: json["usage"] ?? []))
        past = Model.PastUsage(
            rows: try rows.map {
                .init(
                    end: try time($0.end), used: Int($0.used), fromCredits: Int($0.fromCredits),
                    overage: Int($0.overage), plan: $0.plan)
            },
            missingUntil: try (json["missingUntil"] as? String).map(time))
    }

    fileprivate init(notices json: [String: Any], of rule: String) throws {
        self.init(.ok)
        notices = try (json["notices"] as? [[String: Any]] ?? []).filter { $0["rule"] as? String == rule }.map {
            Model.Notice(
                key: $0["key"] as? String ?? "", per: $0["per"] as? String ?? "",
                end: try time($0["end"] as? String ?? ""), percent: $0["percent"] as? Int ?? 0,
                credits: $0["credits"] as? Int, cap: $0["cap"] as? Int, isRefusal: $0["refused"] != nil)
        }
    }
}

extension Model.State {
    fileprivate init(_ status: KeyStatus) throws {
        let quotas: [Quota] = try status.limits.filter { $0.kind == .quota }.map {
            let extras: Int64 = [$0.credits, $0.fromCredits, $0.overageLimit].compactMap(\.self).reduce(0, +)
            var quota = Quota(
                limit: Int($0.limit - extras), used: Int($0.used), previousUsed: Int($0.previousUsed ?? 0),
                end: try $0.resetsAt.map(time), reserved: Int($0.reserved ?? 0))
            quota.overage = $0.overage.map { Int($0) }
            return quota
        }
        self.init(
            plan: status.plan, blockedUntil: try status.blockedUntil.map(time),
            rateRemaining: status.limits.first { $0.kind == .rate }.map { Int($0.remaining) }, quotas: quotas)
        credits = Int(status.credits ?? 0)
        planEnd = try status.until.map {
            Model.PlanEnd(until: try time($0), then: status.then, newWindow: status.thenNewWindow == true)
        }
    }
}
