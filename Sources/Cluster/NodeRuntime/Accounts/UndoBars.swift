import MillraceAccounts
import MillraceLimiterCore

/// The automatic ids whose undos at this node have found no call.
///
/// Such an undo leaves a *bar* in the log, which keeps a late copy of its call out for an hour. Behind a proxy, clients
/// undo slow refusals too, so a refused flood would fill the memory for ids with bars. Therefore a node's bars have
/// only a small part of that memory. Beyond it, the rule that has the most loses its oldest.
struct UndoBars {
    /// By the hash of their rule, oldest first. Some may have expired, and releasing those does no harm.
    private var ids: [UInt64: ArraySlice<IdempotencyKey>] = [:]
    private var count: Int = 0

    private static let partOfRoom: Int = 32

    mutating func add(_ undo: Undo) {
        guard undo.asAcquire.key.isAutomatic else { return }
        ids[undo.keys[0].rule, default: []].append(undo.asAcquire.key)
        count += 1
    }

    /// The operations that are due, if the log has `room` for so many ids.
    mutating func takeDue(room: Int) -> [AccountOperation] {
        var due: [IdempotencyKey] = []
        while count > room / Self.partOfRoom {
            let rule: UInt64 = ids.max { ($0.value.count, $0.key) < ($1.value.count, $1.key) }!.key
            // An eighth at a time, so that not every tick needs a commit.
            let taken: Int = (ids[rule]!.count + 7) / 8
            due += ids[rule]!.prefix(taken)
            ids[rule]!.removeFirst(taken)
            if ids[rule]!.isEmpty { ids[rule] = nil }
            count -= taken
        }
        return AccountOperation.releasing(due)
    }
}
