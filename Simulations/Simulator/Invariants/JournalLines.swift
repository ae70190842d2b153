import MillraceAccounts
import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime

/// The journal keeps the ``JournalLaw``, and bills what callers were told. A call with an id that was admitted is
/// billed once, in a line with that id and its labels. The lines of one that was refused, undone, or answered with 503
/// by nodes that are still alive, add up to nothing.
final class JournalLines: Invariant {
    init() { super.init("JournalLines") }

    override func ended(_ cluster: SimulatedCluster) {
        guard let driver = cluster.journalDriver else { return }
        driver.read()
        if let fault = driver.fault { return violated(fault.what, at: fault.time) }
        if driver.law.hasMissedLines, cluster.options.keyMemory == nil {
            violated("lines are gone that nobody has acknowledged", at: cluster.time)
        }
        let runtimes = cluster.living.map { cluster.nodes[$0].process! }
        guard let latest = runtimes.max(by: { $0.runtime.appliedIndex < $1.runtime.appliedIndex }),
            case .page(let rest) = latest.runtime.journal(after: driver.law.cursor, top: 1), rest.count == 0,
            rest.next == driver.law.cursor, let bytes = latest.runtime.stateBytes,
            let state = try? ReplicatedState(snapshot: bytes)
        else { return }
        for fault in differences(of: driver.law, from: state, cluster)
            + driver.calls.compactMap({ judge($0, driver) })
        {
            violated(fault, at: cluster.time)
        }
    }

    private func differences(of law: JournalLaw, from state: borrowing ReplicatedState, _ cluster: SimulatedCluster)
        -> [String]
    {
        cluster.options.rules.compactMap { rule in
            guard let queries = rule.bookkeeping.journal.map(JournalLaw.queries) else { return nil }
            func list(_ query: KeyQuery) -> KeyPage? { KeyPage(whole: query) { state.page($0, ofRule: rule.name) } }
            guard let usage = list(queries.usage), let balances = list(queries.balances) else {
                return "the keys of \(rule.name) cannot be listed"
            }
            return law.difference(of: rule.name, usage: usage, balances: balances)
        }
    }

    private func judge(_ call: JournalDriver.BilledCall, _ driver: JournalDriver) -> String? {
        guard !driver.law.hasMissedLines else { return nil }
        let lines: [JournalLine] = driver.law.lines.filter { $0.noteText?.id == call.id }
        let (count, sum): (Int, Int64) = (lines.count { $0.kind == .call }, lines.reduce(0) { $0 + $1.figures!.tokens })
        // A call counts anew only after it was withdrawn.
        if count > 1 + lines.count(where: { $0.kind == .undo }) || call.isAdmitted && count == 0 {
            return "\(call.id) has \(count) lines"
        }
        if lines.contains(where: { $0.noteText?.labels != call.labels }) { return "\(call.id) has lost its labels" }
        let possible: [Int64] = driver.possibleBills(of: call)
        return possible.contains(sum) ? nil : "\(call.id) is billed \(sum) tokens, not \(possible)"
    }
}
