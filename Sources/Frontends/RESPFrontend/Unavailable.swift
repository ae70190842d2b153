import MillraceLimiterCore

extension Decision.Cause {
    /// The error for a request without a decision: the reason, and what to do.
    var errorText: String {
        switch self {
        case .isolated:
            "CLUSTERDOWN this node cannot reach the owner of this key or a majority of the nodes; "
                + "retry, ask another node, or look at 'millrace status'"
        case .paused: "CLUSTERDOWN " + Shortage.pause.text
        case .timeout:
            "CLUSTERDOWN the cluster did not answer in time, and the tokens may have been spent; retry with backoff"
        case .overloaded: "CLUSTERDOWN " + Shortage.time.text
        case .journalFull: "CLUSTERDOWN " + Shortage.journal.text
        case .idsFull: "CLUSTERDOWN " + Shortage.ids.text
        case .notUpgraded:
            "CLUSTERDOWN some nodes run an older version, which cannot do this; upgrade all nodes"
        case .starting:
            "CLUSTERDOWN this node does not know the rules yet: it has just started, or no majority of the nodes is "
                + "running; retry, or ask another node"
        }
    }

    /// The same for plain commands, which only the log decides.
    var errorTextForLog: String {
        switch self {
        case .isolated: "CLUSTERDOWN this node cannot reach a majority of the nodes; retry, or ask another node"
        case .timeout:
            "CLUSTERDOWN no majority of the nodes answered in time, and the command may still count; retry with backoff"
        default: errorText
        }
    }

    var counter: RESPCounter {
        switch self {
        case .isolated, .paused, .notUpgraded: .isolated
        case .timeout: .timedOut
        case .overloaded, .journalFull, .idsFull: .overloaded
        case .starting: .starting
        }
    }
}
