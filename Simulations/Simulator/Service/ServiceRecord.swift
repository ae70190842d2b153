/// What a user's service has seen in a run. Times are true time.
package struct ServiceRecord: Sendable {
    /// When the load began. The times of faults count from then.
    package var start: Int64
    /// In the order in which they were made.
    package var calls: [SeenCall]
    /// The tokens on the bill at the end, by rule and key. A meter is missing if its bill could not be read whole.
    package var bills: [String: [String: Int64]]

    package init(start: Int64, calls: [SeenCall], bills: [String: [String: Int64]]) {
        (self.start, self.calls, self.bills) = (start, calls, bills)
    }
}
