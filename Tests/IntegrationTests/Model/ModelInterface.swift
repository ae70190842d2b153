import MillraceLimiterModel

/// One way to make the model's calls at real nodes. Several threads may use it at once.
protocol ModelInterface: Sendable {
    var name: String { get }

    /// Whether it has such a call. It can end only the reservations that it has made.
    func canMake(_ call: Model.Call) -> Bool

    /// Makes the call at a node, numbered from 0, and waits for the answer.
    func answer(to call: Model.Call, at node: Int) throws -> Model.Answer
}
