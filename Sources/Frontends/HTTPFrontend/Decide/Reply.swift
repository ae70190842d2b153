import HTTPTypes
import HummingbirdCore
import MillraceLimiterCore
import NIOCore

/// What a call is told. It can be written as a response, as the text of one, or as an answer of a batch.
enum Reply {
    case decision(DecisionAnswer, Decision, DecisionAnswer.Extras?)
    /// A success with a JSON object.
    case json(ByteBuffer, isReplayed: Bool)
    case problem(Problem)

    /// Whether it says that its call has passed before, or that nobody could tell.
    var tellsOfRepeat: Bool {
        switch self {
        case .decision(_, let decision, _): decision.isReplayed
        case .json(_, let isReplayed): isReplayed
        case .problem(let problem): problem.status.kind != .clientError
        }
    }

    func response(to head: some CallHead) -> Response {
        switch self {
        case .decision(let answer, let decision, let extras): answer.response(decision, to: head, with: extras)
        case .json(let body, let isReplayed):
            AdminRoutes.ok(body, type: "application/json").marked(replayed: isReplayed)
        case .problem(let problem): problem.response
        }
    }

    func text(form: ResponseText.Form, date: String) -> ByteBuffer {
        switch self {
        case .decision(let answer, let decision, let extras):
            return answer.text(decision, form: form, date: date, with: extras)
        case .json(let body, let isReplayed):
            var text = ResponseText(.ok)
            text.add(.contentType) { $0 += "application/json" }
            if isReplayed { text.add(.replayed) { $0 += "true" } }
            return text.end(TextBytes(body), form: form, date: date)
        case .problem(let problem): return problem.text(form: form, date: date)
        }
    }

    func add(acceptsProblem: Bool, to answers: inout BatchAnswers) {
        switch self {
        case .decision(let answer, let decision, let extras):
            answer.add(decision, acceptsProblem: acceptsProblem, with: extras, to: &answers)
        case .json(let body, let isReplayed):
            answers.begin(.ok, body: TextBytes(body), isProblem: false)
            if isReplayed { answers.add(.replayed) { $0 += "true" } }
        case .problem(let problem): answers.add(CollectedResponse(problem))
        }
    }
}
