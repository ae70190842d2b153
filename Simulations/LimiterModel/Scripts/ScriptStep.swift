/// One line of a script for a cluster of three nodes, which are numbered from 0.
package enum ScriptStep: Hashable, Sendable {
    /// Makes a call, or several equal ones at once.
    case call(Model.Call, node: Int = 0, times: Int = 1)
    /// Makes a call, or the same one again and again, and goes on before its keys are quiet.
    case hurriedCall(Model.Call, node: Int, times: Int = 1)
    case wait(seconds: Double)
    /// Stops nodes as SIGTERM does, and starts them again.
    case restart([Int])
    /// The same, with a call while they give their ranges back. A node that stops may leave it without an answer.
    case handover(from: [Int], milliseconds: Int, Model.Call, node: Int)
    /// Stops all nodes one after the other, so that the last one has no majority, and starts them again.
    case shutDown(last: Int)
    /// The callers that must still wait at a node for over five seconds disconnect.
    case hangUp(node: Int)
    /// Kills nodes, and starts them again.
    case crash([Int])
    /// The same, as soon as a call has been answered.
    case crashAfter(Model.Call, node: Int, killed: [Int])
    /// Makes the changes of several keys in one request: all of them, or none.
    case together([Model.Call], node: Int)
    /// Releases automatic ids, which no later step repeats or undoes. That changes no answer.
    case release([String], node: Int)
    /// Moves all wall clocks by so many days for three seconds.
    case wrongClocks(days: Int)
    /// Makes a call at each node at the same time, and lets a fault strike while they are under way.
    case race([Model.Call], Fault?)

    /// In place of a node, an embedded client can ask for tokens, and cancel its waits.
    package static let client: Int = 3

    /// The ids that begin with this are automatic.
    package static let automaticPrefix: String = "auto-"

    var calls: [Model.Call] {
        switch self {
        case .call(let call, _, _), .hurriedCall(let call, _, _), .crashAfter(let call, _, _): [call]
        case .handover(_, _, let call, _): [call]
        case .race(let calls, _), .together(let calls, _): calls
        case .wait, .restart, .shutDown, .hangUp, .crash, .wrongClocks, .release: []
        }
    }

    /// It lasts for a second and a half.
    package struct Fault: Hashable, Sendable {
        package enum Kind: String, CaseIterable, Sendable {
            case kill, pause
            case cutOff = "cut off"
        }

        package var kind: Kind
        package var node: Int
        /// How long after the calls it strikes.
        package var microseconds: Int
    }
}

extension ScriptStep: CustomStringConvertible {
    package var description: String {
        func names(_ nodes: [Int]) -> String { nodes.map { "\($0 + 1)" }.joined(separator: ", ") }
        func name(_ node: Int) -> String { node == ScriptStep.client ? "the Swift client" : "node \(node + 1)" }
        return switch self {
        case .call(let call, let node, let times): "\(name(node))\(times > 1 ? ", \(times) at once" : ""): \(call)"
        case .race(let calls, let fault):
            "at the same time"
                + (fault.map { ", and \($0.kind.rawValue) node \($0.node + 1) after \($0.microseconds) µs" } ?? "")
                + calls.enumerated().map { "\n        node \($0 + 1): \($1)" }.joined()
        case .hurriedCall(let call, let node, let times):
            "\(name(node))\(times > 1 ? ", \(times) times" : ""), without a pause after it: \(call)"
        case .wait(let seconds): "wait \(seconds.text)"
        case .restart(let nodes): "stop and start node \(names(nodes))"
        case .handover(let stopping, let milliseconds, let call, let node):
            "stop and start node \(names(stopping)), and \(milliseconds) ms into that, node \(node + 1): \(call)"
        case .shutDown(let last): "stop the nodes one by one, node \(last + 1) last, and start them"
        case .hangUp(let node): "those who wait at \(name(node)) disconnect"
        case .crash(let nodes): "kill and start node \(names(nodes))"
        case .crashAfter(let call, let node, let killed):
            "node \(node + 1), and then at once kill and start node \(names(killed)): \(call)"
        case .together(let calls, let node): "\(name(node)), all or none:" + calls.map { "\n        \($0)" }.joined()
        case .release(let ids, let node): "\(name(node)): POST /v1/batch {\"release\":\(ids)}"
        case .wrongClocks(let days): "move all wall clocks by \(days) days for 3s"
        }
    }
}
