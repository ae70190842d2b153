package import NIOCore
import Synchronization

/// Counts the calls that a node's ports reject for their callers' mistakes, and reports some of them for the log.
///
/// A caller that lets its visitors pass after an error may not notice such a mistake. Safe to use from any thread.
package final class RejectedCalls: Sendable {
    /// Its raw value is the label of the metric.
    package enum Reason: String, CaseIterable, Sendable {
        case unknownRule = "unknown_rule"
        /// The access token is missing or unknown, or lacks a scope.
        case accessToken = "access_token"
        case invalidInput = "invalid_input"
    }

    /// Its raw value is the name of the port's setting.
    package enum Port: String, Sendable { case http, resp, grpc, clients }

    /// What is known of one rejected call.
    package struct Call: Equatable, Sendable {
        /// The error that the caller got, in printable ASCII.
        package var error: String {
            // It may quote what the caller has sent.
            let bytes: [UInt8] = wholeError.utf8.prefix(Call.maximumErrorBytes)
                .map { (0x20...0x7E).contains($0) ? $0 : UInt8(ascii: "?") }
            return String(decoding: bytes, as: UTF8.self)
        }
        private let wholeError: String
        /// The name of its access token; nil if it has no valid one.
        package let token: String?
        package let address: String?

        private static let maximumErrorBytes: Int = 300

        package init(error: String, token: String?, address: String?) {
            wholeError = error
            self.token = token
            self.address = address
        }
    }

    /// A line for the log.
    package struct Report: Equatable, Sendable {
        package let reason: Reason
        package let port: Port
        package let call: Call
        /// The calls with this reason, port and token since the last report, including this one.
        package let count: UInt64
    }

    private struct Kind: Hashable {
        let reason: Reason
        let port: Port
        /// One team's flood must not hide another's mistake. Only valid tokens have names, so there are few.
        let token: String?
    }

    private struct Tally {
        var total: UInt64 = 0
        var reported: UInt64 = 0
        var quietUntil: NIODeadline = .distantPast
    }

    private let tallies = Mutex<[Kind: Tally]>([:])
    private let now: @Sendable () -> NIODeadline
    private let report: @Sendable (Report) -> Void

    /// The least time between two reports with the same reason, port and token.
    package static let pause: TimeAmount = .seconds(10)

    /// `report` is called on the thread of the rejected call.
    package init(
        now: @escaping @Sendable () -> NIODeadline = { .now() }, report: @escaping @Sendable (Report) -> Void = { _ in }
    ) {
        (self.now, self.report) = (now, report)
    }

    /// The number of calls at all ports.
    package func count(of reason: Reason) -> UInt64 {
        tallies.withLock { $0.reduce(0) { $1.key.reason == reason ? $0 + $1.value.total : $0 } }
    }

    package func add(_ reason: Reason, at port: Port, _ call: Call) {
        let kind = Kind(reason: reason, port: port, token: call.token)
        let time: NIODeadline = now()
        let count: UInt64? = tallies.withLock { tallies in
            var tally: Tally = tallies[kind] ?? Tally()
            defer { tallies[kind] = tally }
            tally.total += 1
            guard time >= tally.quietUntil else { return nil }
            let unreported: UInt64 = tally.total - tally.reported
            (tally.reported, tally.quietUntil) = (tally.total, time + RejectedCalls.pause)
            return unreported
        }
        if let count { report(Report(reason: reason, port: port, call: call, count: count)) }
    }
}
