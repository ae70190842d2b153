import MillraceFaultFiles
import MillraceRuleFiles

/// A fault of a scenario that real nodes can play.
struct RealFault: Equatable, Sendable {
    enum Effect: Equatable, Sendable {
        case crash, pause, partition
        case delay(Duration)
        case slowDisk(Duration)
    }

    enum Target: Equatable, Sendable {
        case nodes([Int])
        /// The leader when the fault begins.
        case leader
    }

    let planned: PlannedFault
    let effect: Effect
    let target: Target

    /// Nil if only the simulator plays it. Then `reader` gets the reason.
    init?(_ planned: PlannedFault, nodes: Int, reader: inout RuleReader) {
        func refuse(_ what: String, instead: String) {
            reader.report(planned.position, "only the simulator plays '\(what)'; real nodes take \(instead)")
        }
        switch planned.kind {
        case .crash: effect = .crash
        case .pause: effect = .pause
        case .partition: effect = .partition
        case .delay: effect = .delay(.nanoseconds(planned.amount))
        case .slowDisk: effect = .slowDisk(.nanoseconds(planned.amount))
        default:
            refuse(planned.kind.rawValue, instead: "crash, pause, partition, delay and slowDisk")
            return nil
        }
        if let named: [Int] = planned.target.nodes(of: nodes) {
            target = .nodes(named)
        } else if planned.target == .leader {
            target = .leader
        } else {
            refuse(planned.target.text, instead: "a node, a list of nodes, a zone, leader or all")
            return nil
        }
        self.planned = planned
    }
}
