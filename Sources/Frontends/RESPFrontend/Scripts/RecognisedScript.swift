/// What Millrace does in place of running a script.
enum RecognisedScript: Sendable {
    /// A library's script, at its place in ``KnownScript/all``.
    case known(Int)
    case call(Script)
    case counter(CounterScript)
}
