import MillraceLimiterCore

/// A call that has been read and checked, but not submitted. So nothing has been spent.
struct CheckedCall {
    typealias Wording = (Call.Answer) throws(Problem) -> Reply

    /// Nil if there is nothing to ask.
    let call: Call?
    /// Turns the call's answer into what its caller is told.
    let wording: Wording

    init(_ call: Call?, wording: @escaping Wording) { (self.call, self.wording) = (call, wording) }
}
