package import MillraceBasics
package import MillraceWire

/// Why a connection between nodes cannot be protected, for the logs of both sides.
package struct ProtectionFailure: Error, Equatable, CustomStringConvertible {
    /// What is wrong and what to do, for the operator of this node.
    package var description: String
    package var reason: Refusal.Reason
    /// The refusal for the other side; nil if the other side has refused this node.
    package var refusal: Refusal?
    /// What was wrong with a certificate; nil for other failures.
    var kind: CertificateFault.Kind?

    package init(_ description: String, telling refusal: Refusal) {
        self.description = description
        self.reason = refusal.reason
        self.refusal = refusal
    }

    private init(refusedBecause reason: Refusal.Reason, _ description: String) {
        self.description = "refuses us: \(description)"
        self.reason = reason
    }

    private static let remedy = "start all nodes with the same --secret-file"

    /// The refusal of a node that has no secret itself.
    package static let listenerHasNoSecret = ProtectionFailure(
        "a node with a secret was refused, because this one has none: \(remedy)",
        telling: Refusal(.noSecret, "this node has no secret: \(remedy)"))
    package static let diallerHasNoSecret = ProtectionFailure(
        "a node without the cluster's secret was refused: \(remedy)",
        telling: Refusal(.unauthorised, "this node talks only to those that have the cluster's secret: \(remedy)"))
    package static let diallerHasOtherSecret = ProtectionFailure(
        "a node with a different secret was refused: \(remedy)",
        telling: Refusal(.otherSecret, "this node has a different secret: \(remedy)"))
    package static let listenerHasOtherSecret = ProtectionFailure(
        "the node that answered does not have the cluster's secret, or its answer was changed on its way: \(remedy)",
        telling: Refusal(.otherSecret, "the answer does not match the dialling node's secret: \(remedy)"))
    package static let diallerIsClient = ProtectionFailure(
        "an embedded client was refused, because this port is for nodes",
        telling: Refusal(.wrongPort, "this port is for the nodes of the cluster: use the address of --clients"))
    package static let changedOnItsWay = ProtectionFailure(
        "data was modified, replayed or dropped in transit: if this recurs, somebody is tampering with the network",
        telling: Refusal(.violation, "data was modified, replayed or dropped in transit"))

    package static func otherVersion(_ theirs: UInt16, ours: UInt16) -> ProtectionFailure {
        let text =
            "the nodes encrypt in different ways (version \(ours) here, \(theirs) there): run the same release of Millrace"
            + " on all nodes"
        return ProtectionFailure(text, telling: Refusal(.otherVersion, text))
    }

    package static func unexpected(_ kind: Frame.Kind) -> ProtectionFailure {
        let text = "a frame of kind '\(kind)' arrived, but an encrypted one was expected"
        return ProtectionFailure(text, telling: Refusal(.violation, text))
    }

    /// One of the two certificates was not accepted.
    package init(certificate fault: CertificateFault) {
        self.init(
            "a connection between nodes was refused: \(fault.text)",
            telling: Refusal(.unauthorised, "the certificates do not match: the log of the other node says why"))
        kind = fault.kind
    }

    /// The certificate is valid, but for another node.
    package static func otherNode(_ node: NodeID, _ objection: String) -> ProtectionFailure {
        ProtectionFailure(
            "somebody who is not node \(node) claims to be it: \(objection)",
            telling: Refusal(.unauthorised, "this is not node \(node): \(objection)"))
    }

    /// The other side refuses this node before it has proved anything. It may be a stranger, so the log does not repeat
    /// its text.
    package static func refused(because reason: Refusal.Reason) -> ProtectionFailure {
        let text =
            switch reason {
            case .noSecret: "it has no secret: \(remedy)"
            case .otherSecret: "it has a different secret: \(remedy)"
            case .otherVersion: "it encrypts in another way: run the same release of Millrace on all nodes"
            case .wrongPort: "that is its port for embedded clients: correct its address in --cluster"
            default: "it does not encrypt (\(reason)): run the same release of Millrace on all nodes, and \(remedy)"
            }
        return ProtectionFailure(refusedBecause: reason, text)
    }
}
