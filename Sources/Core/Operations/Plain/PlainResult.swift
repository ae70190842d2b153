/// What a ``PlainCommand`` has found or done.
public struct PlainResult: Hashable, Sendable {
    /// What a key holds.
    package enum Kind: Sendable {
        case nothing, integer, bucket, other
    }

    /// A command that fails changes nothing.
    package var failure: PlainFailure?
    /// Whether its condition has held, or its limit has admitted it.
    package var isDone: Bool = false
    /// Whether an addition has started its counter anew.
    package var isNew: Bool = false
    package var kind: Kind = .nothing
    /// The counter, or the number of deleted keys or of stamps. For a bucket, the second of its last change.
    package var number: Int64 = 0
    /// The key's milliseconds to live, as `PTTL` says them.
    package var left: Int64 = -2
    /// When the key expires, as `PEXPIRETIME` says it; or the second at which a period ends.
    package var end: Int64 = -2
    /// The previous one of two sliding counters, with its milliseconds to live; or what `INCREX` has added.
    package var other: Int64 = 0
    package var otherLeft: Int64 = -2
    /// The tokens that a bucket had before the request, or the oldest stamp.
    package var level: Double = 0

    package init(failure: PlainFailure? = nil, isDone: Bool = false, number: Int64 = 0) {
        (self.failure, self.isDone, self.number) = (failure, isDone, number)
    }

    /// What the answer to a holder's `INCREX` has as the previous usage, if a script keeps something else in its key.
    /// A negative previous usage is the part of the counter below 0, which a window cannot have.
    package static let wrongTypeMark: Int64 = 1
}

/// Why a ``PlainCommand`` was not executed.
package enum PlainFailure: Error {
    case wrongType, overflow, noRoom
    /// An `INCREX` would open a window while allowances of the last one are out.
    case notYet
}
