/// What all proposers of batches agree on (decision 28).
package enum GroupCommit {
    /// A batch with this many bounds or operations is worth a commit of its own, and waits for no other.
    package static let largeBatch: Int = 64
}
