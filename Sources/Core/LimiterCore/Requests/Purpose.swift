/// What a request does to its bucket.
public enum Purpose: UInt8, Hashable, Sendable, CaseIterable, BitwiseCopyable {
    /// Takes tokens, if there are enough.
    case take = 0
    /// Counts tokens that were used without asking. The bucket may go into debt. Then it refuses requests until the
    /// debt is paid.
    case charge = 1
    /// Gives back tokens that were taken and not used.
    case giveBack = 2
    /// Forgets what the key has used. Its cost is 0, and its decision describes the key before.
    case reset = 3
}
