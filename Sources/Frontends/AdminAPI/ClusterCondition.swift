/// The health of the whole cluster as one node sees it, in the words that the page and `millrace status` show.
public struct ClusterCondition: Codable, Equatable, Sendable {
    public enum State: String, Codable, Sendable {
        /// Every member is up and can decide.
        case healthy
        /// Something needs attention, but the loss of a node would not stop the cluster.
        case degraded
        /// The loss of one more node would stop the cluster.
        case atRisk
        /// Nodes have different states after the same entry of the log.
        case diverged
        /// There is no majority or no leader.
        case down
    }

    public var state: State
    /// The state as a headline.
    public var title: String
    /// How many nodes are up and what follows from that, in one or two sentences.
    public var summary: String
    /// What is wrong, most urgent first. Each item is one or two sentences.
    public var problems: [String]

    /// Above this part of the budget for keys, there is a warning. The alert for Prometheus has the same threshold.
    static let nearlyUsed: Double = 0.75

    /// What a node without a log says.
    private static let emptyFolder: String = "the data folder is empty"
    /// What a node without a log says while it has seen no sign of a cluster.
    private static let signsOfForming: [String] = [
        "the cluster is being formed", "A new cluster waits for", "a new cluster forms only when",
    ]
    /// In place of the first two, whose advice is for lost disks. They may arrive after a leader has been elected.
    private static let forming: String = "the cluster is forming"
    /// The term of a new cluster's first leader.
    private static let firstTerm: UInt64 = 2
    private static let recovery: String =
        "recover with 'millrace backup FILE --from-data DIR' (docs/operating/backup.md)"

    /// Judges a status. The cluster needs a majority in each group of `voters`; there are two while members change.
    /// `abstaining` are voters that are up but whose votes do not count yet, such as a node with a new disk.
    /// `overloads` has a sentence for each overloaded rule.
    public init(
        of status: ClusterStatus, voters: [[Int]], abstaining: [Int] = [], clockOffsetMs: Int64 = 0,
        clockLeapMs: Int64 = 0, overloads: [String] = []
    ) {
        let up: [Int] = status.members.filter(\.reachable).map(\.id)
        let voting: [Int] = up.filter { !abstaining.contains($0) }
        let spare: Int = voters.map { $0.count(where: voting.contains) - Self.majority(of: $0) }.min() ?? 0
        let total: Int = status.members.count
        let count: String = Self.count(up: up.count, of: total)
        problems = Self.problems(of: status)
        let missed: [Int] = abstaining.filter(voters.joined().contains)
        if problems.isEmpty, !missed.isEmpty, status.leader != nil {
            problems = ["\(Self.subject(missed, "does", "do")) not vote yet. A new disk votes when it has the log."]
        }
        if let problem = ClockStatus.problem(offsetMs: clockOffsetMs, leapMs: clockLeapMs) { problems.append(problem) }
        problems += overloads
        // Messages may go through third nodes. So a node that can decide has a majority, whatever it reaches itself.
        let isDown: Bool = status.leader == nil || (spare < 0 && status.health != "ok")
        if isDown, Self.isForming(status) {
            (state, title) = (.down, "Forming")
            summary = "\(count). The cluster is forming, and cannot decide requests yet."
            problems.removeAll { $0.contains("not ready: no leader is known") || $0.contains(Self.forming) }
            if status.leader == nil {
                problems.append(
                    "A new cluster waits for all its nodes. If it has run before, keep the other nodes' data folders "
                        + "(docs/operating/backup.md).")
            }
        } else if isDown {
            (state, title) = (.down, "Down")
            let needed: Int = voters.map(Self.majority).max() ?? 1
            let cause: String =
                spare >= 0
                ? "there is no leader" : "the cluster needs \(needed)\(up.count < needed ? "" : " that vote")"
            summary = "\(count), but \(cause). It cannot decide requests."
            // The summary has said that already.
            problems.removeAll { $0.contains("not ready: no leader is known") }
            if let advice = Self.adviceAfterLostDisks(status, voters: voters) {
                problems = [advice] + problems.filter { !$0.contains(Self.emptyFolder) }
            } else if spare < 0, status.leader == nil, !status.health.contains(Self.emptyFolder) {
                problems.append("If most disks are lost, keep the remaining data folders, and \(Self.recovery).")
            }
            if up.count < total {
                problems.append("If the others are running, node \(status.node) is cut off from them: ask one of them.")
            }
        } else if status.comparison?.different.isEmpty == false {
            (state, title) = (.diverged, "Nodes disagree")
            summary = "\(count), but their states differ. So bills can differ from node to node."
        } else if spare <= 0, total > 1 {
            (state, title) = (.atRisk, "One failure from stopping")
            summary = "\(count). The cluster works, but stops if \(up.count < total ? "another" : "a") node fails."
        } else {
            (state, title) = problems.isEmpty ? (.healthy, "Healthy") : (.degraded, "Needs attention")
            let others: String = "\(spare)\(up.count < total ? " more" : " of them")"
            summary =
                total == 1
                ? "\(count). It has no spare."
                : "\(count). The cluster keeps working if \(others) "
                    + (spare == 1 ? "fails." : "fail.")
        }
    }

    /// Whether some nodes wait for a new cluster, and nothing speaks of an earlier one. Nodes that have lost their
    /// disks wait in the same words, but for a node that runs with its data.
    private static func isForming(_ status: ClusterStatus) -> Bool {
        let texts: [String] = [status.health] + status.members.compactMap(\.problem)
        func isSign(_ text: String) -> Bool { signsOfForming.contains { text.contains($0) } }
        guard texts.allSatisfy({ isSign($0) || !$0.contains(emptyFolder) }) else { return false }
        if status.leader != nil { return status.term <= firstTerm && texts.contains(where: isSign) }
        let list: Substring = status.health.split(separator: "nodes to start: ").dropFirst().first ?? ""
        let awaited: [Int] = list.prefix { $0 != "." }.split { !$0.isNumber }.compactMap { Int($0) }
        return isSign(status.health)
            && !status.members.contains { $0.reachable && awaited.contains($0.id) && !isSign($0.problem ?? "") }
    }

    /// What to do if this node has its data, and too few others have theirs for a majority.
    private static func adviceAfterLostDisks(_ status: ClusterStatus, voters: [[Int]]) -> String? {
        let empty: [Int] = status.members.filter { $0.problem?.contains(emptyFolder) == true }.map(\.id)
        guard status.term > 0, !empty.isEmpty, !empty.contains(status.node),
            voters.contains(where: { group in group.count { !empty.contains($0) } < majority(of: group) })
        else { return nil }
        let others: [Int] = status.members.map(\.id).filter { !empty.contains($0) }
        return "\(subject(others, "holds the last copy", "hold the last copies")) of the cluster's data: keep "
            + "\(others.count == 1 ? "its folder" : "their folders"). \(subject(empty, "has", "have")) no data: bring "
            + "the lost disks back, or stop all nodes and \(recovery)."
    }

    private static func majority(of group: [Int]) -> Int { group.count / 2 + 1 }

    private static func count(up: Int, of total: Int) -> String {
        if up < total { return "\(up) of \(total) nodes \(up == 1 ? "is" : "are") up" }
        return total == 1 ? "The only node is up" : total == 2 ? "Both nodes are up" : "All \(total) nodes are up"
    }

    /// Names the nodes whose states differ, and the repair; nil if none does.
    private static func problem(with comparison: ClusterStatus.Comparison) -> String? {
        guard !comparison.different.isEmpty else { return nil }
        let (nodes, entry): (String, String) = (
            subject(comparison.different, "has", "have"), "entry \(comparison.entry)"
        )
        guard !comparison.equal.isEmpty else {
            return "\(nodes) different states after \(entry), and no majority says which is right. Start the other "
                + "nodes, and keep all data folders (docs/deploy/runbook.md#millracereplicasdiffer)."
        }
        let which: String = comparison.different.count == 1 ? "it" : "one of them at a time"
        return "\(nodes) another state than the majority after \(entry). Stop \(which), move its data folder away, and "
            + "start it with an empty one."
    }

    private static func problems(of status: ClusterStatus) -> [String] {
        var problems: [String] = status.comparison.flatMap(problem(with:)).map { [$0] } ?? []
        let gone: [ClusterStatus.Member] = status.members.filter { !$0.reachable }
        let dead: [Int] = gone.filter { $0.state != .expected }.map(\.id)
        if !dead.isEmpty {
            let them: String = dead.count == 1 ? "it" : "them"
            problems.append("\(subject(dead, "does", "do")) not answer. Start \(them), or check the network.")
        }
        let expected: [Int] = gone.filter { $0.state == .expected }.map(\.id)
        if !expected.isEmpty { problems.append("\(subject(expected, "was", "were")) added, but did not connect yet.") }
        func shortened(_ text: String) -> String {
            isForming(status) && signsOfForming.prefix(2).contains { text.contains($0) } ? forming : text
        }
        // Most causes affect several nodes, and are named once.
        var causes: [(text: String, nodes: [Int])] =
            status.health == "ok" ? [] : [(shortened(status.health), [status.node])]
        for member in status.members where member.id != status.node {
            guard let text = member.problem.map(shortened) else { continue }
            if !causes.contains(where: { $0.text == text }) { causes.append((text, [])) }
            for i in causes.indices where causes[i].text == text { causes[i].nodes.append(member.id) }
        }
        problems += causes.map { "\(subject($0.nodes.sorted(), "is", "are")) not ready: \($0.text)." }
        let full: [Int] = status.members.filter { $0.diskNearlyFull == true }.map(\.id)
        if !full.isEmpty {
            problems.append(
                "\(subject(full, "has", "have")) a nearly full disk, and a node that cannot write exits. Enlarge the "
                    + "volume, but delete nothing in the data folder.")
        }
        if status.idsNearlyFull == true {
            problems.append(
                "The memory for idempotency keys is nearly full. When it is full, the rules that have the most get no "
                    + "new ones, and such calls fail. Grants and refunds fail when those of a week fill half of it. "
                    + "Give the nodes more memory for keys.")
        }
        // Callers' own ids are never released, so many clusters have no room for a whole day of them.
        if let minutes = status.idsKeptForMinutes, minutes < 60 {
            problems.append(
                "Idempotency keys are forgotten after only \(minutes) minutes, so a later repeat counts again. "
                    + "Give the nodes more memory for keys, or lower 'rememberIdsFor'.")
        }
        if let problem = status.journal?.problem { problems.append(problem) }
        return problems + (memoryProblem(of: status.members).map { [$0] } ?? [])
    }

    private static func memoryProblem(of members: [ClusterStatus.Member]) -> String? {
        let used: Double = members.compactMap(\.keyBudgetUsed).max() ?? 0
        let danger: String = used < 1 ? "" : "Known customers still grow, so the nodes may run out of memory. "
        let remedy: String = "\(danger)Look for a flood of new keys, or give the nodes more memory for keys."
        if members.contains(where: { $0.refusesNewKeys == true }) {
            return "New keys are being refused, because their part of the memory for keys is used up. \(remedy)"
        }
        guard used > nearlyUsed else { return nil }
        return "The memory for keys is \(Int((100 * min(1, used)).rounded())) % used. \(remedy)"
    }

    /// The beginning of a sentence, such as "Node 2 is" or "Nodes 2, 3 and 5 are".
    private static func subject(_ nodes: [Int], _ singular: String, _ plural: String) -> String {
        let names: [String] = nodes.map { String($0) }
        guard names.count > 1, let last = names.last else { return "Node \(names.joined()) \(singular)" }
        return "Nodes \(names.dropLast().joined(separator: ", ")) and \(last) \(plural)"
    }
}
