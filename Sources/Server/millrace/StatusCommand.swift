import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceServer
import MillraceTerminalOutput

/// `millrace status`: members, leader, ranges and health, as one node sees them.
struct StatusCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status",
        abstract: "Show the cluster as one node sees it.",
        discussion: "Exits with 1 if the node does not answer or cannot decide. See also --strict.")

    @OptionGroup var target: Target

    @Flag(help: "Print the node's answer as JSON.")
    var json = false

    @Flag(help: "Exit with 1 unless the whole cluster is healthy.")
    var strict = false

    func run() async throws {
        try await withExitCodes {
            let data = try await HTTPClient(target.http).get("GET", "/v1/cluster")
            let status: ClusterStatus
            do { status = try JSONDecoder().decode(ClusterStatus.self, from: data) } catch {
                throw StartFailure(.failed, "what answers at \(target.oneNode) is not a Millrace node: \(error)")
            }
            print(json ? String(decoding: data, as: UTF8.self) : StatusCommand.text(status))
            if strict ? StatusCommand.condition(status).state != .healthy : !json && status.health != "ok" {
                throw ExitCode(1)
            }
        }
    }

    /// A node that is stopping does not judge the cluster.
    private static func condition(_ status: ClusterStatus) -> ClusterCondition {
        status.condition ?? ClusterCondition(of: status, voters: [status.members.map(\.id)])
    }

    private static func text(_ comparison: ClusterStatus.Comparison) -> String {
        let groups: [String] = zip(["equal", "different"], [comparison.equal, comparison.different])
            .filter { !$1.isEmpty }.map { "\($0) at \($1.map(String.init).joined(separator: ", "))" }
        return "states after entry \(comparison.entry): \(groups.joined(separator: "; "))"
    }

    static func text(_ status: ClusterStatus) -> String {
        let condition: ClusterCondition = condition(status)
        let rows: [[String]] = status.members.map { member in
            let state: String = !member.reachable ? "DOWN" : member.problem == nil ? "up" : "not ready"
            let role: String = member.state.flatMap { $0 == .voter ? nil : $0.rawValue } ?? member.role
            let version: String? = member.id == status.node ? status.version : member.version
            return [
                String(member.id), member.address, state, member.reachable ? role : "-", version ?? "unknown",
                String(status.ranges.count { $0.owner == member.id }),
            ]
        }
        let leader: String = status.leader.map(String.init) ?? "none"
        let head: [String] =
            ["\(condition.title). \(condition.summary)"] + condition.problems.map { "  " + $0 } + [
                "", "asked node \(status.node): \(status.health == "ok" ? "ok" : "not ready")",
                "leader \(leader), term \(status.term), commit index \(status.commitIndex)"
                    + (status.logFormat.map { ", log format \($0)" } ?? ""),
            ] + (status.comparison.map { [text($0)] } ?? []) + [""]
        var lines: [String] = head.map(\.visible)
        lines += TextTable(rows: [["NODE", "ADDRESS", "STATE", "ROLE", "VERSION", "RANGES"]] + rows).lines
        let ownerless = status.ranges.count { $0.owner == nil }
        if ownerless > 0 { lines += ["", "\(ownerless) of \(status.ranges.count) ranges have no owner"] }
        return lines.joined(separator: "\n")
    }
}
