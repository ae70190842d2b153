import Synchronization

/// Tells the runtime that nobody may be waiting for some requests any more. Safe to use from any thread.
///
/// A caller that has closed its side of a connection may still read. So a node drops only those requests that have had
/// to wait, at its ``Door`` or through a pause.
package final class HangUp: Sendable {
    private let flag = Atomic<Bool>(false)

    package init() {}

    package var hasHappened: Bool { flag.load(ordering: .relaxed) }

    package func note() { flag.store(true, ordering: .relaxed) }
}
