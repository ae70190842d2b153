import MillraceJudge
import MillraceLimiterCore

/// The steps of an operator's request, one for each of its parts. All are checked before any is applied.
struct ChangeSteps {
    /// The first has the whole request, and remembers its idempotency key.
    let all: [ChangeStep]

    /// Nil if one of the rules does not exist.
    init?(_ request: KeyRequest, by author: String = "", _ books: Books) {
        var steps: [ChangeStep] = ([request] + request.parts.dropFirst()).compactMap {
            ChangeStep($0, by: author, books)
        }
        guard steps.count == 1 + request.others.count else { return nil }
        // A repeat may have the parts in another order.
        for other in steps.dropFirst() { steps[0].scope = min(steps[0].scope, other.scope) }
        all = steps
    }

    /// Nil if all changes can be made.
    func refusal(_ books: Books) -> KeyAnswer? {
        for (i, step) in all.enumerated() {
            guard let refusal = step.refusal(books) else { continue }
            guard all.count > 1, case .refused(let reason) = refusal else { return refusal }
            return .refused("change \(i + 1): \(reason)")
        }
        return nil
    }
}
