import MillraceBasics

/// Tells the operator why a relayed message cannot have come from the node that it names.
struct RelayFault: Error, Equatable, CustomStringConvertible {
    var description: String

    init(_ description: String) { self.description = description }

    static let unsigned = RelayFault("it is not signed: somebody has taken over one of the two nodes")
    static let forged = RelayFault("the signature is wrong: somebody has taken over one of the two nodes")
    static let outdated = RelayFault(
        "a later process of that node has been heard: somebody is replaying old messages, or that node's clock was put back"
    )

    static func malformed(_ failure: DecodingFailure) -> RelayFault { RelayFault("it is malformed: \(failure)") }
}
