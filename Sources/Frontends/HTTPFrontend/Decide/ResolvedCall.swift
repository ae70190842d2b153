import HTTPTypes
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
    let labels: [CallNote.Label]?
    /// What it takes to the log. See ``identify(as:in:)``.
    private(set) var invocation: Invocation?

    /// Resolves each permit of a request, or else its one key.
    init(_ request: AcquireBody, in bytes: Span<UInt8>, resolve: (AcquireBody) throws(Problem) -> Part) throws(Problem)
    {
        (isList, wantsDetails, labels) = (!request.permits.isEmpty, request.wantsDetails, request.labels)
        parts.reserveCapacity(max(1, request.permits.count))
        for permit in isList ? request.permits : [request] {
            do { parts.append(try resolve(permit)) } catch {
                throw problem(error, ofPermit: parts.count, rule: String(permit.rule.string(in: bytes).prefix(64)))
            }
        }
    }

    var permits: [JointCall.Permit] { parts.map(\.permit) }

    /// Gives it its caller's id, unless that is an automatic one which its rules ignore.
    mutating func identify(as given: Invocation?, in directory: RuleDirectory?) throws(Problem) {
        if given == nil, labels != nil { throw .labelsWithoutKey }
        invocation = given?.used(by: directory) { [permits] in $0.usesAutomaticIDs(permits) }
        guard invocation?.key.isAutomatic == true else { return }
        for i in parts.indices { parts[i].answer.isRemembered = true }
    }

    /// The same call with its id, and with what its lines in the journal say.
    func named(_ call: Call, in directory: RuleDirectory?) -> Call {
        let hasJournal: Bool = invocation != nil && parts.contains { directory?.hasJournal($0.permit.bucket) == true }
        return call.made(by: invocation, note: hasJournal ? invocation?.note(with: labels) : nil)
    }

    /// The same problem, which names the permit that has caused it.
    func problem(_ problem: Problem, ofPermit place: Int) -> Problem {
        self.problem(problem, ofPermit: place, rule: parts[place].answer.rule)
    }

    private func problem(_ problem: Problem, ofPermit place: Int, rule: String) -> Problem {
        guard isList, problem.status.kind == .clientError, problem != .reusedKey else { return problem }
        var named: Problem = problem
        named.members += [("rule", RuleFile.quoted(rule)), ("permit", String(place))]
        return named
    }

    /// The reply that describes the deciding permit. `reservation` is the identifier of a new reservation.
    func reply(to answer: Call.Answer, reservation: String? = nil) -> Reply {
        let deciding: DecisionAnswer = parts[answer.deciding].answer
        if let impossible = deciding.impossibility(answer.decision) {
            return .problem(problem(impossible, ofPermit: answer.deciding))
        }
        let extras = DecisionAnswer.Extras(
            permit: isList ? answer.deciding : nil, reservation: reservation, fate: answer.joint?.fate,
            details: details(of: answer))
        return .decision(deciding, answer.decision, extras)
    }

    /// The field that `details` has asked for: the limits of the one key, or the answer for each permit.
    func details(of answer: Call.Answer) -> (name: String, json: String)? {
        guard wantsDetails else { return nil }
        guard isList else { return ("limits", parts[0].answer.limits(of: answer.decision)) }
        let entries: [String] = zip(parts, answer.joint?.decisions ?? []).map { $0.answer.entry(of: $1) }
        return ("permits", "[" + entries.joined(separator: ",") + "]")
    }
}
