import Foundation
public import MillraceBasics

extension Address {
    /// Reads the `HOST:PORT` of a setting.
    public init(_ text: String) throws(StartFailure) {
        do { try self.init(parsing: text.trimmed) } catch { throw StartFailure(.configuration, error.description) }
    }

    /// Whether it stands for all addresses of this machine, like `0.0.0.0` and `::`.
    var isWildcard: Bool { host.allSatisfy { "0.:".contains($0) } }

    /// Whether two listeners would surely get in each other's way.
    func overlaps(_ other: Address) -> Bool {
        let isSameFamily: Bool = host.contains(":") == other.host.contains(":")
        return port == other.port && (host == other.host || isSameFamily && (isWildcard || other.isWildcard))
    }
}

/// A member of the cluster and where it listens for the others.
public struct Member: Hashable, Sendable, CustomStringConvertible {
    public var id: UInt32
    public var address: Address

    public init(id: UInt32, address: Address) {
        self.id = id
        self.address = address
    }

    public var description: String { "\(id)=\(address)" }

    /// The maximum number of members. Raft needs a majority of them for each commit, so more members only make it
    /// slower.
    public static let maximumMembers = 7

    /// Reads `1=HOST:PORT,2=HOST:PORT,…`. Returns the members sorted by number.
    public static func parse(list text: String) throws(StartFailure) -> [Member] {
        var members: [Member] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            let sides = part.split(separator: "=", maxSplits: 1)
            guard sides.count == 2, let id = UInt32(sides[0].trimmed), id > 0 else {
                throw StartFailure(
                    .configuration,
                    "'\(part.trimmed)' is not a valid member: write NUMBER=HOST:PORT with a positive number, as in "
                        + "1=127.0.0.1:7101"
                )
            }
            members.append(Member(id: id, address: try Address(String(sides[1]))))
        }
        for (i, member) in members.enumerated() {
            if members[..<i].contains(where: { $0.id == member.id }) {
                throw StartFailure(.configuration, "node \(member.id) appears twice: use each number once")
            }
            if members[..<i].contains(where: { $0.address == member.address }) {
                throw StartFailure(.configuration, "two nodes share the address \(member.address): each needs its own")
            }
        }
        guard members.count <= maximumMembers else {
            throw StartFailure(
                .configuration,
                "\(members.count) members, and the maximum is \(maximumMembers); use three or five"
            )
        }
        return members.sorted { $0.id < $1.id }
    }
}

extension StringProtocol {
    /// The text without white space at its ends.
    var trimmed: String { trimmingCharacters(in: .whitespacesAndNewlines) }
}
