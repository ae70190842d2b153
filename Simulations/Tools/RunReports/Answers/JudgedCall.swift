import MillraceSimulator

/// A call of a service, and whether its answer was right.
struct JudgedCall {
    enum Result {
        case admitted, overLimit, refused, wronglyRefused, failed
    }

    let load: Int
    let asked: Int64
    let wait: Int64
    let result: Result

    /// `outcomes` has judged the `requests` of all calls.
    init(_ call: SeenCall, requests: [SeenRequest], _ outcomes: RuleOutcomes) {
        (load, asked, wait) = (call.load, call.asked, call.ended - call.asked)
        let isOver: Bool = call.requests.contains {
            outcomes.findings[$0] == .overLimit || requests[$0].outcome == .shadowed
        }
        result =
            switch call.outcome {
            case .admitted: isOver ? .overLimit : .admitted
            case .refused:
                call.requests.contains { outcomes.findings[$0] == .wronglyRefused } ? .wronglyRefused : .refused
            case .failed: .failed
            }
    }
}
