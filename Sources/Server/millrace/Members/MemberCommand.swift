import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceBasics
import MillraceCommandLineSupport
import MillraceServer

/// `millrace member`: who belongs to a running cluster.
struct MemberCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "member",
        abstract: "Show and change the members of a running cluster.",
        discussion: """
            A new node gets a copy of the log before it votes. So a cluster can grow, shrink and replace machines while it \
            serves requests:

              millrace member add 4 10.0.0.4:7104 5 10.0.0.5:7105    # start both with --join and any member's address
              millrace member replace 2 6 10.0.0.6:7106    # node 6 in the place of node 2, whose machine is gone
              millrace member remove 4 5

            Each command waits until the change is complete. If you interrupt it, the cluster continues the change, \
            and the command says how to take it back.
            """,
        subcommands: [List.self, Add.self, Remove.self, Replace.self, Transfer.self])

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "List the members.")

        @OptionGroup var target: Target

        @Flag(help: "Print the node's answer as JSON.")
        var json = false

        func run() async throws {
            try await withExitCodes {
                let data = try await HTTPClient(target.http).get("GET", "/v1/members")
                if json { return print(String(decoding: data, as: UTF8.self)) }
                let list = try MemberList(decoding: data, from: target)
                print(list.table)
                if list.stale == true {
                    say("this list may be out of date: the node could not confirm it with a majority")
                }
            }
        }
    }

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Add nodes to the cluster.",
            discussion: "Several nodes join together, in one change: three members become five without a step at four.")

        @Argument(
            help: ArgumentHelp(
                "For each new node, a number that no member has, and where the other nodes will reach it.",
                valueName: "node host:port"))
        var nodes: [String]

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                guard nodes.count.isMultiple(of: 2) else {
                    throw StartFailure(
                        .configuration, "each new node needs a number and an address, as in '4 10.0.0.4:7104'")
                }
                let pairs = stride(from: 0, to: nodes.count, by: 2).map { "\(nodes[$0])=\(nodes[$0 + 1])" }
                let members = try Member.parse(list: pairs.joined(separator: ","))
                let others = members.dropFirst().map { "&also=\($0)" }.joined()
                try await MemberChangeProgress(target: target).run(
                    "PUT", "/v1/members/\(members[0].id)?address=\(members[0].address)\(others)")
            }
        }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Remove nodes from the cluster.",
            discussion:
                "Their key ranges go to others first, if they still run. Then stop their processes and delete their data."
        )

        @Argument(help: "The nodes' numbers.")
        var nodes: [UInt32]

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                let others = nodes.dropFirst().map { "\($0)" }.joined(separator: "&also=")
                try await MemberChangeProgress(target: target).run(
                    "DELETE", "/v1/members/\(nodes[0])" + (others.isEmpty ? "" : "?also=\(others)"))
            }
        }
    }

    struct Replace: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Put a new node in the place of another one.",
            discussion: "The old node may be gone for good. It votes until the new one has a copy of the log.")

        @Argument(help: "The number of the node that leaves.")
        var old: UInt32

        @Argument(help: "The number of the node that joins, which no member may have.")
        var new: UInt32

        @Argument(help: ArgumentHelp("Where the other nodes will reach the new one.", valueName: "host:port"))
        var address: String

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                let place = try Address(address)
                try await MemberChangeProgress(target: target).run(
                    "PUT", "/v1/members/\(new)?address=\(place)&replaces=\(old)")
            }
        }
    }

    struct Transfer: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Make another node lead.")

        @Argument(help: "The node that should lead. By default, the one that is least behind.")
        var node: UInt32?

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                let query = node.map { "?node=\($0)" } ?? ""
                let data = try await HTTPClient(target.http).get("PUT", "/v1/leader" + query)
                let leader = try JSONDecoder().decode([String: Int].self, from: data)["leader"]
                print("node \(leader.map(String.init) ?? "?") leads")
            }
        }
    }
}

extension MemberList {
    init(decoding data: Data, from target: Target) throws {
        do { self = try JSONDecoder().decode(MemberList.self, from: data) } catch {
            throw StartFailure(.failed, "what answers at \(target.oneNode) is not a Millrace node: \(error)")
        }
    }

    var table: String {
        let rows: [[String]] = members.map { member in
            let isDown: Bool = member.reachable == false && member.state != .expected
            let state: String =
                isDown
                ? "DOWN: does not answer" + (member.state == .leaving ? ", is leaving" : "")
                : member.stateText + (member.id == leader ? ", leader" : "")
            return [String(member.id), member.address, member.version ?? "unknown", state]
        }
        return TextTable(rows: [["NODE", "ADDRESS", "VERSION", "STATE"]] + rows).lines.joined(separator: "\n")
    }
}

extension MemberList.Member {
    /// The member's state as human-readable text.
    var stateText: String {
        switch state {
        case .voter: "votes"
        case .expected: "is not connected yet"
        case .leaving: "is leaving"
        case .joining:
            behind.map { $0 == 0 ? "has the log, and will vote" : "lacks \($0) entries of the log" } ?? "joins"
        }
    }
}
