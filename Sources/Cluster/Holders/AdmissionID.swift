package import MillraceLimiterCore

/// The name of one admission in a verdict. Both ends of a conversation can compute it, so no verdict carries it. A
/// holder uses it to give up a turn, and the simulator to find out when an admission was decided.
package struct AdmissionID: Hashable, Sendable {
    package let value: UInt64

    package init(value: UInt64) { self.value = value }

    /// `axis` is the owner's reading, since two processes of a node may both answer a repeated report. It is nil
    /// between a client and its node, whose conversation ends with their connection.
    package init(conversation: UInt64, ticket: UInt64, axis: AxisTime?) {
        value = conversation &+ ticket &+ UInt64(bitPattern: axis?.ns ?? 0) &* 0x9E37_79B9_7F4A_7C15
    }
}
