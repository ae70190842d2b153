/// A bug that can be planted on purpose, to see whether the simulator notices it ("mutation testing").
///
/// The sources do not contain it. It consists of text replacements, which `simulate mutants` applies to a copy of the
/// sources. There each replacement gets a switch, so that one build has all bugs, and each process turns on one of
/// them.
///
/// As conditions in the product, the bugs would sit in the lines that matter most, and everybody would have to read
/// them too. A patch and a build for each bug would take hours. A tool that mutates the code by itself makes thousands
/// of mutants that change nothing that matters, while each of ours breaks a rule that the design or Raft's paper
/// states. A test fails unless each original text occurs exactly once, apart from spaces and line breaks.
package struct Mutant: Sendable {
    /// The module and what the bug does, like `raft.votes-twice`.
    package let name: String
    /// What goes wrong, and which section of the design or of Raft's paper rules it out.
    package let summary: String
    package let edits: [Edit]
    /// A file in `Simulations/Regressions` that the hunt tries first, if hardly any seed provokes the bug.
    package let regression: String?

    init(_ name: String, _ summary: String, _ edits: Edit..., regression: String? = nil) {
        self.name = name
        self.summary = summary
        self.edits = edits
        self.regression = regression
    }

    /// All of them, in the order in which they are hunted.
    package static let all: [Mutant] = [
        raft, coordination, limiter, node, slots, charges, keys, quotas, loggedRates, model, customers, ledger,
        overload,
    ]
    .flatMap { $0 }
}
