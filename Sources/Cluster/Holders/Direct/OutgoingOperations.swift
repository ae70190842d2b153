import MillraceBasics
import MillraceLimiterCore
package import MillraceOperations

/// The operations of both lanes that are ready for the log's proposer, in the order in which they were made. So a
/// returned allowance comes before the call that needs its tokens.
package struct OutgoingOperations {
    /// The operations of direct calls. Each takes one number.
    struct Direct {
        private(set) var first: UInt64
        fileprivate private(set) var operations: [AccountOperation] = []
        /// For each, the number of the first operation of the other lane that comes after it.
        fileprivate private(set) var followers: [UInt64] = []

        init(first: UInt64) { self.first = first }

        var isEmpty: Bool { operations.isEmpty }

        mutating func append(_ operation: consuming AccountOperation, before follower: UInt64) {
            operations.append(operation)
            followers.append(follower)
        }

        mutating func takeAll() -> Direct {
            var taken = Direct(first: first + UInt64(operations.count))
            swap(&taken, &self)
            return taken
        }

        /// Takes back the memory of a list from ``takeAll()``.
        mutating func reuse(_ taken: inout Direct) {
            operations.reuse(&taken.operations)
            followers.reuse(&taken.followers)
        }
    }

    /// The operations of open accounts. Each takes a number for each of its records.
    private var ofAccounts: (first: UInt64, operations: [AccountOperation])
    private var direct: Direct

    init(ofAccounts: (first: UInt64, operations: [AccountOperation])?, direct: Direct) {
        (self.ofAccounts, self.direct) = (ofAccounts ?? (0, []), direct)
    }

    /// Calls `body` with each operation, and with the number under which the holder expects its outcome.
    package func forEachNumbered(_ body: (UInt64, AccountOperation) -> Void) {
        let (own, calls) = (ofAccounts.operations.span, direct.operations.span)
        var (number, next): (UInt64, Int) = (ofAccounts.first, 0)
        own.forEachInPlace { _, operation in
            while next < calls.count, direct.followers[next] <= number {
                calls.inPlace(at: next) { body(direct.first + UInt64(next), $0) }
                next += 1
            }
            body(number, operation)
            number += UInt64(operation.records)
        }
        for i in next..<calls.count { calls.inPlace(at: i) { body(direct.first + UInt64(i), $0) } }
    }

    /// Gives the lists' memory back to the lanes.
    mutating func recycle(accounts: inout OpenAccounts, direct calls: inout DirectCalls) {
        accounts.reuse(&ofAccounts.operations)
        calls.reuse(&direct)
    }
}
