/// One fault, represented as data so that it can be saved, left out and replayed.
package struct Fault: Equatable, Sendable {
    package enum Kind: String, CaseIterable, Sendable {
        /// The process dies at any moment and restarts after `duration`. The first `amount` parts of its unfinished
        /// write are on the disk.
        case crash
        /// Every process dies, and starts again within `duration`.
        case crashEverybody
        /// Stops the process for `duration` while its clock keeps running.
        case pause
        /// Cuts the node off from all others for `duration`.
        case isolate
        /// Splits the nodes into two groups for `duration`; `amount` says which are in the first, one bit each.
        case split
        /// Nothing passes from the node to node `amount` for `duration`.
        case oneWay
        /// Cuts the node off from the log, and from nothing else, for `duration`. This makes a zombie.
        case cutFromLog
        /// All messages between the node and the others take `amount` nanoseconds longer for `duration`.
        case slowLinks
        /// For `duration`, messages are lost, repeated and delayed, each at a rate of `amount` per thousand.
        case storm
        /// Writes take `amount` nanoseconds longer for `duration`.
        case slowDisk
        /// A write cannot be synced. The process must end, and restarts after `duration`. Nothing of the write is on
        /// the disk, although its files show it until the machine stops.
        case failedSync
        /// The disk is full for `duration`: writes that need room fail.
        case fullDisk
        /// One bit on the disk flips, which the next start finds.
        case rot
        /// The next write goes to the wrong place, which the next start finds.
        case misdirect
        /// The node stops. After `duration`, it starts with an empty disk.
        case wipe
        /// The node is removed from the cluster, and with it the next `amount` nodes. After `duration`, they are added
        /// again with empty disks.
        case leave
        /// The disks of a majority, beginning with this node, are missing for `duration`, as if nobody had mounted
        /// them. Their nodes run with empty folders meanwhile. If only two voters are left, one missing disk is enough.
        case unmount
        /// The node restarts at another address.
        case move
        /// Like `wipe`, but with a copy of the disk as it is now. The node keeps running for `amount` nanoseconds (0:
        /// half a second) before it stops.
        case oldDisk
        /// `amount` of the embedded clients die, and their allowances are lost. New ones replace them after `duration`.
        case clientCrash
        /// `amount` of the embedded clients stop for `duration` while their clocks keep running.
        case clientPause
        /// An embedded client lies: it connects and sends `amount` well-formed reports with absurd numbers.
        case forge
        /// From now on, syncs report success but do nothing. The promise does not cover this.
        case lie
        /// From now on the clock runs `amount` parts in 10^9 faster than true time (slower, if negative).
        case drift
        /// The clock jumps by `amount` nanoseconds, and nobody notices. The promise does not cover this.
        case step
        /// The machine is suspended for `duration`, and its clock stops. The driver notices when it resumes.
        case suspend
        /// The driver no longer trusts the node's clock.
        case distrust
        /// The node begins to give its ranges away, is killed 300 ms later, and starts again after `duration`.
        case drain
        /// The process stops cleanly, and starts again after `duration`. If `amount` is 1, its machine reboots.
        case stop
        /// Like `stop`, for all processes at once. Each starts again within `duration`.
        case stopEverybody
        /// The node starts an election for no reason.
        case campaign
        /// The node starts an election at once, without asking for pre-votes.
        case stand
        /// For `duration`, three in ten of the node's messages are `amount` nanoseconds late. So others get old
        /// answers.
        case lag
        /// The clock jumps ahead by `amount` nanoseconds. The driver notices it before it does anything else.
        case leap
        /// The node's wall clock jumps by `amount` nanoseconds. It jumps back after `duration`, unless that is 0.
        case wallJump
        /// Like `wallJump`, for a majority of the nodes, beginning with this one.
        case wallJumpOfMajority
        /// A rule is applied again with another burst: `amount` thousandths of the original.
        case changeRule
        /// A rule is deleted, and added again after `duration` with another burst: `amount` thousandths of the
        /// original.
        case replaceRule
        /// For `duration`, the node's messages leave `amount` nanoseconds after the clock was read.
        case stall
        /// For `duration`, `amount` in a thousand of the messages between the node and the others are lost.
        case loss

        /// Whether it has an effect only if the production log writes files.
        package var needsFiles: Bool { [.rot, .misdirect, .fullDisk, .lie].contains(self) }

        /// Whether it happens once to the whole cluster, whatever its target is.
        var ignoresTarget: Bool {
            [.crashEverybody, .stopEverybody, .split, .storm, .clientCrash, .clientPause].contains(self)
        }
    }

    /// The node that the fault affects.
    package enum Target: Equatable, Sendable {
        case node(Int)
        /// Each of these nodes. A scenario may have named them as a zone.
        case group([Int], zone: String?)
        case leader
        /// The owner of the first key of this load.
        case owner(load: Int)
        /// The next node that has written something and not synced it yet. Waits half a second for one.
        case writing
        /// The next node that is about to write a vote for another one. Waits half a second for it.
        case voting
        /// The next leader that commits something, at that moment. Waits half a second for it.
        case committing
        /// The next node that is elected, at that moment. Waits half a second for it.
        case elected
    }

    /// What a change of a rule alters besides the burst.
    package struct Alteration: Equatable, Sendable {
        /// The rule's index in the workload.
        package var rule: Int
        /// The rate, in thousandths of the original.
        package var rate: Int64 = 1_000
        package var togglesExact = false
        /// The percentage for critical requests, and the maximum wait in nanoseconds; nil for the original.
        package var reserve: Int?
        package var delay: Int64?
        /// Whether only the rule's first key gets the new burst and rate, as an override.
        package var isOverride = false

        package init(rule: Int) { self.rule = rule }
    }

    /// The amount of a crash that ends the process, and not its machine.
    package static let processOnly: Int64 = 3

    /// Nanoseconds after the cluster has formed.
    package var at: Int64
    package var kind: Kind
    package var target: Target
    package var duration: Int64
    package var amount: Int64
    /// For `changeRule` and `replaceRule`; nil if only the burst of the first rule changes.
    package var alteration: Alteration?

    package init(at: Int64, kind: Kind, target: Target = .node(0), duration: Int64 = 0, amount: Int64 = 0) {
        self.at = at
        self.kind = kind
        self.target = target
        self.duration = duration
        self.amount = amount
    }

    /// A human-readable description of the fault.
    package var text: String {
        let whom =
            switch target {
            case .node(let i): "node \(i + 1)"
            case .group(let nodes, let zone): zone.map { "zone \($0)" } ?? "nodes \(nodes.map { $0 + 1 })"
            case .leader: "the leader"
            case .owner(let load): "the owner of load \(load)"
            case .writing: "whoever writes"
            case .voting: "whoever votes next"
            case .elected: "whoever is elected next"
            case .committing: "whoever commits next"
            }
        let length = duration > 0 ? " for \(duration / 1_000_000) ms" : ""
        return "\(kind.rawValue) \(whom)\(length)\(amount != 0 ? " (\(amount))" : "")"
    }
}
