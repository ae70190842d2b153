import Foundation
import MillraceLimiterModel

/// The model's calls over the Redis protocol.
struct RESPInterface: ModelInterface {
    let name: String = "RESP"
    let ports: [Int]

    func canMake(_ call: Model.Call) -> Bool { command(for: call) != nil }

    func answer(to call: Model.Call, at node: Int) throws -> Model.Answer {
        let reply: Reply = try RESPClient(port: ports[node]).ask(command(for: call)!)
        guard let numbers = reply.integers else {
            let error: String = reply.errorText ?? ""
            if error.hasPrefix("ERR a cost of") { return Model.Answer(.neverPasses) }
            if error.hasPrefix("ERR no such rule") || error.contains("has no plan") { return Model.Answer(.invalid) }
            throw HarnessError("\(reply)")
        }
        if case .count = call { return numbers[1] > 0 ? Model.Answer(.ok) : .bareRefusal }
        guard numbers[0] == 1 else { return Model.Answer(.ok) }
        // The time is rounded up to a second.
        return numbers[3] < 0
            ? .timelessRefusal : Model.Answer(.refused, retryAfter: Double(numbers[3]) - 0.5)
    }

    private func command(for call: Model.Call) -> [String]? {
        switch call {
        case .acquire(let permits, let isCritical) where permits.count == 1:
            let permit: Model.Permit = permits[0]
            let plan: [String] = permit.plan.map { ["PLAN", $0] } ?? []
            return ["MR.ACQUIRE", permit.rule, permit.key, "\(permit.cost)", isCritical ? "CRITICAL" : "NORMAL"] + plan
        case .throttle, .count: return call.description.split(separator: " ").map(String.init)
        default: return nil
        }
    }
}
