/// One call of a service, with all its attempts. It ends when the service knows whether it may do its work.
package struct SeenCall: Sendable {
    package enum Outcome: UInt8, Sendable {
        case admitted, refused
        /// The client has given up, or its process has died.
        case failed
    }

    /// The index of its load, among the workload's loads with their trials.
    package var load: Int
    package var asked: Int64
    package var ended: Int64
    package var outcome: Outcome
    /// The indexes of its ``SeenRequest``s, one for each rule that it has asked.
    package var requests: [Int]

    package init(load: Int, asked: Int64, ended: Int64, outcome: Outcome, requests: [Int]) {
        (self.load, self.asked, self.ended, self.outcome, self.requests) = (load, asked, ended, outcome, requests)
    }
}
