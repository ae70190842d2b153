import MillraceLimiterCore
import Synchronization

/// The rules in force, readable from any thread without a contended lock and without counting references.
///
/// Each reader takes the lock of its thread's cell, so threads hardly ever wait for each other. A change of rules takes
/// all locks, one after the other. A directory cannot be released while a cell's lock is held, so the cells need not
/// own it.
final class RuleLookup: Sendable {
    /// Padded to cache lines, so that two cells' locks never share one.
    private struct Cell: ~Copyable {
        let directory: Mutex<Unmanaged<RuleDirectory>?> = Mutex(nil)
        private let padding: (UInt64, UInt64, UInt64, UInt64, UInt64, UInt64, UInt64, UInt64) = (0, 0, 0, 0, 0, 0, 0, 0)
    }

    private static let cellCount = 16
    private nonisolated(unsafe) let cells: UnsafeMutablePointer<Cell>  // never reassigned; each cell locks itself
    /// What the cells point at.
    private let owner = Mutex<RuleDirectory?>(nil)
    private let count = Atomic<Int>(0)

    init() {
        cells = .allocate(capacity: Self.cellCount)
        for i in 0..<Self.cellCount { (cells + i).initialize(to: Cell()) }
    }

    deinit {
        cells.deinitialize(count: Self.cellCount)
        cells.deallocate()
    }

    /// Grows with every change of rules.
    var generation: Int { count.load(ordering: .acquiring) }

    /// The rules in force, for work that is not on the hot path.
    var directory: RuleDirectory? { owner.withLock { $0 } }

    func set(_ directory: RuleDirectory) {
        // Within the lock, so that whoever has seen the new rules also finds them in the cells.
        owner.withLock { owned in
            for i in 0..<Self.cellCount { cells[i].directory.withLock { $0 = .passUnretained(directory) } }
            count.add(1, ordering: .acquiringAndReleasing)
            // No cell points at the old one any more.
            owned = directory
        }
    }

    /// The bucket of a key under a rule; nil if there is no such rule, or no rules yet.
    @inline(__always)
    func bucket(rule: String, key: String) -> (RequestedBucket, DriftBound)? {
        // Unlike `utf8Span`, `withUTF8` is inlined.
        var (rule, key) = (rule, key)
        return rule.withUTF8 { rule in
            key.withUTF8 { key in
                cells[Self.cell].directory.withLock { unmanaged in
                    unmanaged?._withUnsafeGuaranteedRef { directory in
                        directory.bucket(rule: rule.span.bytes, key: key.span.bytes).map { ($0, directory.drift) }
                    }
                }
            }
        }
    }

    /// The same for a request that may name a plan; nil, too, if the rule has no such plan.
    @inline(__always)
    func bucket(rule: String, key: String, plan: String?) -> (RequestedBucket, DriftBound)? {
        guard let plan else { return bucket(rule: rule, key: key) }
        return account(rule: rule, key: key, plan: plan)
    }

    @inline(never)
    private func account(rule: String, key: String, plan: String) -> (RequestedBucket, DriftBound)? {
        guard let (bucket, drift) = bucket(rule: rule, key: key) else { return nil }
        return cells[Self.cell].directory.withLock { unmanaged in
            unmanaged?._withUnsafeGuaranteedRef { $0.bucket(bucket, plan: plan) }
        }.map { ($0, drift) }
    }

    /// The cell of the calling thread. Stacks lie far apart, so the place of a local variable tells threads apart on
    /// every platform. It is harmless if a thread changes cells or two threads share one.
    @inline(__always)
    private static var cell: Int {
        var local: UInt8 = 0
        let place = withUnsafeMutablePointer(to: &local) { UInt64(UInt(bitPattern: $0)) }
        // The smallest default stacks have 128 KiB.
        return Int(truncatingIfNeeded: ((place >> 17) &* 0x9E37_79B9_7F4A_7C15) >> 60)
    }
}
