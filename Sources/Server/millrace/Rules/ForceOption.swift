import ArgumentParser

/// The flag with which a change of rules may lose data.
struct ForceOption: ParsableArguments {
    @Flag(help: "Make the change even if keys lose usage, plans, terms or credits, or a rule its journal.")
    var force: Bool = false

    /// The path of a change, with the parameter for this flag.
    func path(_ path: String) -> String { force ? path + (path.contains("?") ? "&" : "?") + "force=true" : path }
}
