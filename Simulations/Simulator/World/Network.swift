/// The network between nodes: it loses, repeats, delays and blocks messages.
package struct Network {
    package var lossPermille: Int
    package var duplicatePermille: Int
    /// How many messages take up to fifty times as long, so that later ones overtake them.
    package var latePermille: Int
    /// How many faults currently cut each direction of each link.
    private var cuts: [Int]
    private let nodes: Int

    init(nodes: Int, _ conditions: Schedule.Conditions) {
        self.nodes = nodes
        lossPermille = conditions.lossPermille
        duplicatePermille = conditions.duplicatePermille
        latePermille = conditions.latePermille
        cuts = Array(repeating: 0, count: nodes * nodes)
    }

    /// The number of the link from `i` to `j`.
    func link(from i: Int, to j: Int) -> Int { i * nodes + j }

    func isCut(from i: Int, to j: Int) -> Bool { cuts[link(from: i, to: j)] > 0 }

    /// Whether every link carries messages.
    var isWhole: Bool { cuts.allSatisfy { $0 == 0 } }

    /// Cuts one direction of one link, or restores it. It carries messages again once every cut has been undone.
    package mutating func setCut(from i: Int, to j: Int, _ isCut: Bool) {
        let link = link(from: i, to: j)
        cuts[link] = max(0, cuts[link] + (isCut ? 1 : -1))
    }

    /// Cuts all links between different groups.
    package mutating func partition(_ groups: [[Int]]) {
        for (k, group) in groups.enumerated() {
            for (l, other) in groups.enumerated() where l != k {
                for i in group { for j in other { setCut(from: i, to: j, true) } }
            }
        }
    }

    /// Restores all links.
    mutating func join() { cuts = Array(repeating: 0, count: cuts.count) }
}
