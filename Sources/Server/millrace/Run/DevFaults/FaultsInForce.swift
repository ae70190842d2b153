/// The faults that have begun and not ended, and what they do together. Delays add up.
struct FaultsInForce: Sendable {
    private struct Hit: Sendable {
        var effect: RealFault.Effect
        var nodes: [Int]
    }

    /// By the faults' numbers.
    private var hits: [Int: Hit] = [:]

    mutating func begin(_ number: Int, _ effect: RealFault.Effect, at nodes: [Int]) {
        hits[number] = Hit(effect: effect, nodes: nodes)
    }

    mutating func end(_ number: Int) { hits[number] = nil }

    /// Whether a fault may keep a starting node from finding a majority.
    var separatesNodes: Bool { hits.values.contains { [.crash, .pause, .partition].contains($0.effect) } }

    func process(of node: Int) -> DevProcess.State {
        let effects: [RealFault.Effect] = effects(at: node)
        return effects.contains(.crash) ? .down : effects.contains(.pause) ? .frozen : .running
    }

    func diskDelay(of node: Int) -> Duration {
        effects(at: node).reduce(.zero) { if case .slowDisk(let delay) = $1 { $0 + delay } else { $0 } }
    }

    func link(between one: Int, and other: Int) -> FaultBoard.Link {
        let isCut: Bool = hits.values.contains {
            $0.effect == .partition && $0.nodes.contains(one) != $0.nodes.contains(other)
        }
        return isCut ? .cut : .open(delay: networkDelay(of: one) + networkDelay(of: other))
    }

    private func networkDelay(of node: Int) -> Duration {
        effects(at: node).reduce(.zero) { if case .delay(let delay) = $1 { $0 + delay } else { $0 } }
    }

    private func effects(at node: Int) -> [RealFault.Effect] {
        hits.values.filter { $0.nodes.contains(node) }.map(\.effect)
    }
}
