import Synchronization

/// The tokens that are valid now. All ports of a node share them, and a changed file replaces them.
public final class ValidTokens: Sendable {
    private let list: Mutex<TokenList>
    private let replacements = Atomic(0)
    private let outdated = Atomic<Bool>(false)

    public init(_ list: TokenList) { self.list = Mutex(list) }

    /// How many times the tokens were replaced. A connection checks its token again when this number changes.
    public var generation: Int { replacements.load(ordering: .acquiring) }

    public var current: TokenList { list.withLock { $0 } }

    public func replace(with new: TokenList) {
        list.withLock { $0 = new }
        outdated.store(false, ordering: .relaxed)
        replacements.add(1, ordering: .releasing)
    }

    /// Whether their file has changed and is not valid. A token that was taken out of it then still works.
    public var areOutdated: Bool { outdated.load(ordering: .relaxed) }

    /// Notes that, until the next replacement.
    public func markOutdated() { outdated.store(true, ordering: .relaxed) }
}
