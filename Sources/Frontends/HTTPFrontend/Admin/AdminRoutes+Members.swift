import HummingbirdCore
import MillraceAccessTokens
import MillraceAdminAPI
import MillraceBasics
import NIOCore

/// The routes for the cluster's members and its leadership.
extension AdminRoutes {
    /// Answers `GET /v1/members`.
    func members() async -> Response {
        let isCurrent = await control.catchUp()
        var list = await control.members()
        if !isCurrent { list.stale = true }
        return AdminRoutes.ok(encoding: list)
    }

    /// Answers `PUT /v1/members/{id}`: the node joins, perhaps together with others or in their place.
    func addMember(_ id: String, _ query: [(name: String, value: String)]) async throws(Problem) -> Response {
        let node = try AdminRoutes.node(id, "the member")
        var added: [NodeID: Address] = [:]
        var replaced: [NodeID] = []
        for (name, value) in query {
            switch name {
            case "address": added[node] = try AdminRoutes.address(value)
            case "also":
                let sides = value.split(separator: "=", maxSplits: 1)
                guard sides.count == 2 else {
                    throw .malformed(
                        "the parameter 'also' is '\(String(value.prefix(40)))'",
                        remedy: "write NUMBER=HOST:PORT, as in 5=10.0.0.5:7105")
                }
                let other = try AdminRoutes.node(String(sides[0]), "the parameter 'also'")
                guard other != node, added[other] == nil else {
                    throw .malformed("node \(other) would be added twice", remedy: "name each new node once")
                }
                added[other] = try AdminRoutes.address(String(sides[1]))
            case "replaces": replaced.append(try AdminRoutes.node(value, "the parameter 'replaces'"))
            default: throw AdminRoutes.unknownParameter(name, possible: "'address', 'also' and 'replaces'")
            }
        }
        guard added[node] != nil else {
            throw .malformed(
                "the parameter 'address' is missing", remedy: "name the HOST:PORT where the other nodes reach it")
        }
        return try await changeMembers(add: added, remove: replaced)
    }

    private static func address(_ text: String) throws(Problem) -> Address {
        let remedy = "name the HOST:PORT where the other nodes reach it"
        // Addresses end up in logs and on terminals.
        guard text.utf8.allSatisfy({ (UInt8(ascii: "!")...UInt8(ascii: "~")).contains($0) }) else {
            throw .malformed("an address may have only visible ASCII characters", remedy: remedy)
        }
        let address: Address
        do { address = try Address(parsing: text) } catch { throw .malformed(error.description, remedy: remedy) }
        guard address.port > 0 else { throw .malformed("'\(address)' has no port", remedy: remedy) }
        return address
    }

    /// Answers `DELETE /v1/members/{id}`: the node leaves, perhaps together with others.
    func removeMember(
        _ id: String, _ query: [(name: String, value: String)]
    ) async throws(Problem) -> Response {
        var removed = [try AdminRoutes.node(id, "the member")]
        for (name, value) in query {
            guard name == "also" else { throw AdminRoutes.unknownParameter(name, possible: "'also'") }
            removed.append(try AdminRoutes.node(value, "the parameter 'also'"))
        }
        return try await changeMembers(add: [:], remove: removed)
    }

    private func changeMembers(add: [NodeID: Address], remove: [NodeID]) async throws(Problem) -> Response {
        do { try await control.changeMembers(add: add, remove: remove) } catch {
            throw AdminRoutes.problem(error, shownBy: Route.members.rawValue)
        }
        return await members()
    }

    /// Answers `PUT /v1/leader`.
    func transferLeadership(_ query: [(name: String, value: String)]) async throws(Problem) -> Response {
        var target: NodeID?
        for (name, value) in query {
            guard name == "node" else { throw AdminRoutes.unknownParameter(name, possible: "'node'") }
            target = try AdminRoutes.node(value, "the parameter 'node'")
        }
        let leader: NodeID
        do { leader = try await control.transferLeadership(to: target) } catch {
            throw AdminRoutes.problem(error, shownBy: Route.members.rawValue)
        }
        return AdminRoutes.ok(encoding: ["leader": leader.rawValue])
    }

    /// Answers `POST /v1/log/purge`.
    func purgeLog() async throws(Problem) -> Response {
        let nodes: [NodeID]
        do { nodes = try await control.purgeLog() } catch {
            throw .unavailable(error.message, remedy: "purge again when all nodes are well; GET /v1/cluster shows them")
        }
        return AdminRoutes.ok(encoding: ["nodes": nodes.map(\.rawValue)])
    }

    private static func node(_ text: String, _ what: String) throws(Problem) -> NodeID {
        guard let number = UInt32(text), number > 0 else {
            throw .malformed("\(what) is '\(String(text.prefix(40)))'", remedy: "use a node number of 1 or higher")
        }
        return NodeID(number)
    }
}
