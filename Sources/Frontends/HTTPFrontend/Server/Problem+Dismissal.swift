import MillraceConnections

extension Problem {
    /// The answer for a client that has lost its part of the node's budget.
    static func dismissed(_ reason: Dismissal) -> Problem {
        switch reason {
        case .connections:
            .unavailable(
                "this node has as many connections as it can take",
                remedy: "try again later or at another node, and use connections for more than one request")
        case .memory:
            .unavailable(
                "this node is short of memory for large requests and responses, and this one needs the most",
                remedy: "send or ask for less at a time, or try again later")
        case .excess:
            .malformed(
                "the head of the request does not end",
                remedy: "send at most \(HTTPServer.maximumHeadBytes) bytes of header fields")
        }
    }
}
