import HTTPTypes
import HummingbirdCore
import MillraceLimiterCore
import MillraceRuleFiles

/// A call whose rules and keys have been found. It names either one key, or a list of permits.
struct ResolvedCall {
    /// One of its permits, or its only key.
    struct Part {
        var permit: JointCall.Permit
        var answer: DecisionAnswer
    }

    private(set) var parts: [Part] = []
    /// Whether the request has the field `permits`. The answer then says which permit it describes.
    let isList: Bool
    let wantsDetails: Bool

    /// Resolves each permit of a request, or else its one key.
    init(_ request: AcquireBody, resolve: (AcquireBody) throws(Problem) -> Part) throws(Problem) {
        (isList, wantsDetails) = (!request.permits.isEmpty, request.wantsDetails)
        for permit in isList ? request.permits : [request] {
            do { parts.append(try resolve(permit)) } catch { throw problem(error, ofPermit: parts.count) }
        }
    }

    var permits: [JointCall.Permit] { parts.map(\.permit) }

    /// The same problem, which names the permit that has caused it.
    func problem(_ problem: Problem, ofPermit place: Int) -> Problem {
        guard isList, problem.status.kind == .clientError, problem != .reusedKey else { return problem }
        var named: Problem = problem
        // A permit that cannot be resolved has no part.
        if place < parts.count { named.members.append(("rule", RuleFile.quoted(parts[place].answer.rule))) }
        named.members.append(("permit", String(place)))
        return named
    }

    /// The response that describes the deciding permit. `reservation` is the identifier of a new reservation.
    func response(_ answer: Call.Answer, to head: HTTPRequest, reservation: String? = nil) -> Response {
        let deciding: DecisionAnswer = parts[answer.deciding].answer
        if let impossible = deciding.impossibility(answer.decision) {
            return problem(impossible, ofPermit: answer.deciding).response
        }
        let extras = DecisionAnswer.Extras(
            permit: isList ? answer.deciding : nil, reservation: reservation, details: details(of: answer))
        return deciding.response(answer.decision, to: head, with: extras)
    }

    /// The field that `details` has asked for: the limits of the one key, or the answer for each permit.
    func details(of answer: Call.Answer) -> (name: String, json: String)? {
        guard wantsDetails else { return nil }
        guard isList else { return ("limits", parts[0].answer.limits(of: answer.decision)) }
        let entries: [String] = zip(parts, answer.joint?.decisions ?? []).map { $0.answer.entry(of: $1) }
        return ("permits", "[" + entries.joined(separator: ",") + "]")
    }
}
