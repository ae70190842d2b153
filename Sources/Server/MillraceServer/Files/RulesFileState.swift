/// Decides when a node applies the files of `--rules`, and when it only says that they are not in force.
///
/// A node acts on a change of its own files, and never on a change of the cluster's rules. So nodes whose files differ
/// for a while do not undo each other's work again and again, and neither do they undo an operator's.
struct RulesFileState: Equatable, Sendable {
    enum Action: Equatable {
        case none
        case apply
        /// Log that the files differ from the rules in force.
        case warn
    }

    private enum Stage {
        /// The files are as they were at the start, and the node has not seen the cluster's rules yet.
        case starting
        /// They have changed, and nobody has been told.
        case edited
        /// They differ from the rules, and the node has said so. A reload applies them.
        case waiting
        /// The cluster has refused them. A reload tries again.
        case refused
        /// They are to be applied, until the cluster has answered.
        case due
        /// Nothing is left to do. A reload, perhaps for a certificate, must not undo later changes of the rules.
        case settled
    }

    private let watches: Bool
    private var stage: Stage

    /// The files `wereEdited` if they are not those that the node has dealt with before its start.
    init(watches: Bool, wereEdited: Bool = false) {
        self.watches = watches
        stage = watches || wereEdited ? .due : .starting
    }

    /// Whether ``compared(differs:clusterHasRules:)`` may have something to do, so it needs the newest rules.
    var needsCluster: Bool { stage != .waiting && stage != .refused && stage != .settled }

    /// The files were read again, are valid, and say something else than before.
    mutating func edited() { if stage != .starting { stage = watches ? .due : .edited } }

    /// The operator has asked for a reload.
    mutating func asked() { if stage != .settled { stage = .due } }

    /// The files were compared with the rules in force.
    mutating func compared(differs: Bool, clusterHasRules: Bool) -> Action {
        guard differs else {
            stage = .settled
            return .none
        }
        switch stage {
        case .starting where !clusterHasRules, .due:
            stage = .due
            return .apply
        case .starting, .edited:
            // At a start with the same files, it is the rules that were changed, and that must not be undone.
            stage = .waiting
            return .warn
        case .waiting, .refused, .settled: return .none
        }
    }

    /// The cluster has answered. Without an answer, the files stay due.
    mutating func answered(isApplied: Bool) { stage = isApplied ? .settled : .refused }

    var isRefused: Bool { stage == .refused }

    /// Whether the files have been in force since their last change, so that a reload leaves the rules alone.
    var isSettled: Bool { stage == .settled }
}
