import MillraceRuleFiles

/// The nodes that a fault hits. Nodes are numbered from 1.
package enum FaultTarget: Equatable, Sendable {
    /// A node that only the simulator can find: the next one that does something, at that moment.
    package enum Moment: String, CaseIterable, Sendable {
        case nextWriter, nextVoter, nextCommitter, nextLeader
    }

    case node(Int)
    /// A zone, or a list without a name. It has at least one node, in ascending order.
    case group([Int], zone: String?)
    case all
    /// The leader when the fault begins.
    case leader
    /// The owner of the first key of a load. Loads are numbered from 0, as in messages.
    case owner(load: Int)
    case moment(Moment)

    /// The words that are no zones.
    static let words: [String] = ["leader", "all"] + Moment.allCases.map(\.rawValue)

    /// The nodes in a cluster of `count`; nil if they depend on its state.
    package func nodes(of count: Int) -> [Int]? {
        switch self {
        case .node(let node): [node]
        case .group(let nodes, _): nodes
        case .all: Array(1...count)
        case .leader, .owner, .moment: nil
        }
    }

    /// The target as a file has it.
    package var text: String {
        switch self {
        case .node(let node): "\(node)"
        case .group(let nodes, let zone): zone.map(FaultTarget.quoted) ?? "\(nodes)"
        case .all: "all"
        case .leader: "leader"
        case .owner(let load): "{ownerOfLoad: \(load)}"
        case .moment(let moment): moment.rawValue
        }
    }

    /// The name of a zone or a rule in YAML. Such a name has no character that needs an escape.
    package static func quoted(_ name: String) -> String {
        let isPlain: Bool = name.first?.isLetter == true && !Document(content: .bare(name), position: .start).isNull
        return isPlain ? name : "\"\(name)\""
    }
}
