import MillraceAccessTokens
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceObservations

/// What a reader sees of the whole cluster if its token has only some rules.
struct TeamView {
    private let reach: RuleReach

    /// Nil for a reader who sees everything.
    init?(_ reach: RuleReach) {
        guard !reach.isAll else { return nil }
        self.reach = reach
    }

    /// The nodes and their health. The problems are free text, which may name any rule or client.
    func status(_ whole: ClusterStatus) -> ClusterStatus {
        var status: ClusterStatus = whole
        status.journal = nil
        if whole.condition?.problems.isEmpty == false {
            status.condition?.problems = ["Only an access token with the scope 'read' sees the details."]
        }
        return status
    }

    func traffic(_ whole: ClusterTraffic) -> ClusterTraffic {
        var traffic: ClusterTraffic = whole
        traffic.rules.removeAll { !reach.includes($0.rule) }
        traffic.keys.removeAll { !reach.includes($0.rule) }
        traffic.trialKeys.removeAll { !reach.includes($0.rule) }
        // The other events about rules name them. This one tells a reader to load its rules again.
        traffic.timeline.removeAll { $0.kind == .rules && !$0.text.contains(" in force since entry ") }
        return traffic
    }

    /// The series of its rules in Prometheus' text format, each metric with its comments.
    func metrics(_ whole: String) -> String {
        var text: String = ""
        var comments: [Substring] = []
        for line in whole.utf8.split(separator: UInt8(ascii: "\n")).map(Substring.init) {
            if line.hasPrefix("# HELP") { comments = [] }
            if line.hasPrefix("#") {
                comments.append(line)
            } else if let rule = TeamView.rule(ofSeries: line), reach.includes(bytes: rule) {
                for shown in comments + [line] { text += shown + "\n" }
                comments = []
            }
        }
        return text
    }

    /// The value of the label `rule`, which comes first where a series has it.
    private static func rule(ofSeries line: Substring) -> Substring.UTF8View? {
        let (start, labels) = (#"{rule=""#.utf8, line.utf8.drop { $0 != UInt8(ascii: "{") })
        return labels.starts(with: start) ? labels.dropFirst(start.count).prefix { $0 != UInt8(ascii: "\"") } : nil
    }
}
