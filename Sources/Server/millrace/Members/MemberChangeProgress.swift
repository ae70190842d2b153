import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceServer
import MillraceTerminalOutput
import UnixSignals

/// Requests a membership change, and reports progress until the cluster has completed it.
struct MemberChangeProgress {
    let target: Target
    private let progress = CommandProgress("member")

    private static let pause = Duration.milliseconds(300)
    /// The number of answers that may fail in a row, for example during a change of leader.
    private static let maximumFailures = 20
    /// The number of answers without progress after which the command says what to do.
    private static let maximumStandstill = 10

    func run(_ method: String, _ path: String) async throws {
        let client = try HTTPClient(target.http)
        let first = try MemberList(decoding: try await client.get(method, path), from: target)
        // From here on, the cluster continues the change whatever happens to this process.
        let latest = LatestList(first)
        let signals = await UnixSignalsSequence(trapping: .sigint, .sigterm)
        let isComplete = try await withThrowingTaskGroup(of: Bool.self) { group in
            group.addTask {
                try await follow(latest, client)
                return true
            }
            group.addTask {
                for await _ in signals { return false }
                return false
            }
            defer { group.cancelAll() }
            return try await group.next()!
        }
        let list = await latest.list
        progress.end()
        guard isComplete else {
            throw StartFailure(
                .failed,
                (["interrupted: the cluster continues the change, and 'millrace member list' shows its progress"]
                    + list.advice).joined(separator: "\n  "))
        }
        say("done: the members are \(list.members.map { String($0.id) }.joined(separator: ", "))")
    }

    /// Returns when the change is complete.
    private func follow(_ latest: LatestList, _ client: HTTPClient) async throws {
        var list = await latest.list
        var said: [Int: String] = [:]
        var (failures, standstill) = (0, 0)
        while !list.isSettled {
            for member in list.members where member.state != .voter && said[member.id] != member.stateText {
                // The first answer comes before the cluster has had time to dial a new node.
                if member.state == .expected, standstill == 0 { continue }
                said[member.id] = member.stateText
                progress.begin("node \(member.id) \(member.stateText)")
            }
            try await Task.sleep(for: Self.pause)
            do {
                let next = try MemberList(decoding: try await client.get("GET", "/v1/members"), from: target)
                standstill = next.hasMoved(since: list) ? 0 : standstill + 1
                list = next
                await latest.update(next)
                failures = 0
            } catch {
                failures += 1
                guard failures < Self.maximumFailures else {
                    throw StartFailure(
                        .failed,
                        "the node at \(target.oneNode) no longer answers. The change continues: check its progress "
                            + "with 'millrace member list --http' and the address of another node")
                }
            }
            if standstill == Self.maximumStandstill {
                progress.warn((["no progress for several seconds"] + list.advice).joined(separator: "\n  "))
            }
        }
    }
}

/// The newest answer of the cluster.
private actor LatestList {
    private(set) var list: MemberList

    init(_ list: MemberList) { self.list = list }

    func update(_ list: MemberList) { self.list = list }
}

extension MemberList {
    /// Whether the change has progressed since an earlier list.
    fileprivate func hasMoved(since earlier: MemberList) -> Bool {
        guard members.map(\.id) == earlier.members.map(\.id) else { return true }
        return zip(members, earlier.members).contains { now, before in
            now.state != before.state || now.behind ?? .max < before.behind ?? .max
        }
    }

    /// How to complete an unfinished change, and how to undo it.
    fileprivate var advice: [String] {
        let missing = members.filter { $0.state == .expected || $0.state == .joining }
        let leaving = members.filter { $0.state == .leaving }
        let toStart = missing.filter { $0.state == .expected }.map { node in
            "node \(node.id): if it is down, start it with 'millrace serve --node \(node.id) --address \(node.address) "
                + "--join' and the address of a member"
        }
        let toWait = leaving.map { node in
            "node \(node.id): keep it running if you can. It leaves once the others have its ranges"
                + (missing.isEmpty ? " and a majority of them is running" : ", and all new nodes have the log")
        }
        return toStart + toWait + (isSettled ? [] : [Self.undoing(missing, leaving) + " takes it back"])
    }

    /// The commands that bring back the members from before a change.
    private static func undoing(_ missing: [Member], _ leaving: [Member]) -> String {
        let new = missing.map { String($0.id) }.joined(separator: " ")
        let old = leaving.map { "\($0.id) \($0.address.isEmpty ? "HOST:PORT" : $0.address)" }.joined(separator: " ")
        switch (missing.count, leaving.count) {
        case (_, 0): return "'millrace member remove \(new)'"
        case (0, _): return "'millrace member add \(old)'"
        case (1, 1): return "'millrace member replace \(new) \(old)'"
        default: return "'millrace member add \(old)', followed by 'millrace member remove \(new)',"
        }
    }
}
