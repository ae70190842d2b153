package import Raft

/// Which part of the log's history a data folder has.
package struct FolderSpan: Equatable, Sendable {
    /// The folder has no earlier entry, and no snapshot of an earlier state.
    package var oldest: LogIndex
    /// The entry of the newest snapshot; 0 if there is none.
    package var snapshot: LogIndex

    package init(oldest: LogIndex = 0, snapshot: LogIndex = 0) { (self.oldest, self.snapshot) = (oldest, snapshot) }
}
