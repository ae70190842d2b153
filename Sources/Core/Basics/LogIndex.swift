/// A position in the replicated log; the first entry has index 1, and 0 means "before the first".
public typealias LogIndex = UInt64

/// The number of a period with at most one leader (Raft paper, section 5.1).
public typealias Term = UInt64
