import Foundation
import MillraceFaultFiles

/// What `millrace dev` says about its faults, which are numbered from 1.
enum FaultEvent: Sendable {
    case began(Int, PlannedFault, nodes: [Int])
    case ended(Int, PlannedFault, nodes: [Int])
    /// The fault was not played.
    case failed(Int, why: String)
    /// All faults of the file have begun, and those with a duration have ended.
    case done

    /// One line for people. `time` counts from the moment when the cluster was ready.
    func text(at time: Duration) -> String {
        func list(_ nodes: [Int]) -> String {
            (nodes.count == 1 ? "node " : "nodes ") + nodes.map(String.init).joined(separator: ", ")
        }
        let what: String =
            switch self {
            case .began(let number, let fault, let nodes): "fault \(number) began: \(fault.name) (\(list(nodes)))"
            case .ended(let number, let fault, let nodes): "fault \(number) ended: \(fault.name) (\(list(nodes)))"
            case .failed(let number, let why): "fault \(number) was not played: \(why)"
            case .done: "no more faults; Ctrl-C stops the cluster"
            }
        return String(format: "%7.1f s  ", time / .seconds(1)) + what
    }

    /// The same as fields of JSON.
    func fields(at time: Duration) -> [String: Any] {
        let fields: [String: Any] =
            switch self {
            case .began(let number, let fault, let nodes):
                ["event": "began", "fault": number, "kind": fault.kind.rawValue, "nodes": nodes]
            case .ended(let number, let fault, let nodes):
                ["event": "ended", "fault": number, "kind": fault.kind.rawValue, "nodes": nodes]
            case .failed(let number, let why): ["event": "failed", "fault": number, "why": why]
            case .done: ["event": "done"]
            }
        return fields.merging(["atMs": Int(time / .milliseconds(1))]) { own, _ in own }
    }
}
