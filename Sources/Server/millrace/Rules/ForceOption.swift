import ArgumentParser

/// The flag with which a change of rules may lose data, or delete a rule that is in use.
struct ForceOption: ParsableArguments {
    @Flag(help: "Make the change even if it loses usage, plans, terms, credits or a journal, or deletes a rule in use.")
    var force: Bool = false

    /// The path of a change, with the parameter for this flag.
    func path(_ path: String) -> String { force ? path + (path.contains("?") ? "&" : "?") + "force=true" : path }
}
