import MillraceOwners
import MillracePeerTransport

extension MetricsText {
    /// Repeats counters under the names that they had in earlier releases, for the dashboards and alerts that use them.
    mutating func addFormerNames(of lender: Lender.Counters, _ transport: PeerTransportStatistics) {
        func help(_ name: String) -> String { "Deprecated: use \(name)." }
        counter("millrace_client_reports_total", help("millrace_lender_reports_total"), lender.reports)
        counter("millrace_client_admitted_total", help("millrace_lender_admitted_total"), lender.admitted)
        counter("millrace_client_refused_total", help("millrace_lender_refused_total"), lender.refused)
        counter("millrace_client_forwarded_total", help("millrace_lender_forwarded_total"), lender.forwarded)
        counter("millrace_client_lent_total", help("millrace_lender_allowances_total"), lender.lent)
        counter(
            "millrace_client_messages_total", help("millrace_clients_messages_total"),
            transport.clientMessagesReceived + transport.clientMessagesSent)
        counter("millrace_owner_forgotten_total", "Deprecated: always 0, since no live key is forgotten.", 0)
    }
}
