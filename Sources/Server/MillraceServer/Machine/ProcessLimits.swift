import Glibc
import NIOCore

/// The limits of `ulimit -v` and `ulimit -d`. They count all that a process has mapped, also if it never uses that.
package enum ProcessLimits {
    /// Keeps the allocator from reserving 64 MiB for each thread, if the address space is limited. Call it first.
    package static func spareAddressSpace() {
        // Swift's Glibc module lacks `mallopt` and `M_ARENA_MAX`.
        guard limit(of: RLIMIT_AS) != nil, let mallopt = dlsym(nil, "mallopt") else { return }
        let maximumArenas: CInt = -8
        _ = unsafeBitCast(mallopt, to: (@convention(c) (CInt, CInt) -> CInt).self)(maximumArenas, 1)
    }

    /// How many more bytes this process can get once all its threads run; nil if there is no such limit.
    static func room() -> Int? {
        // The event loops, the pool for snapshots, and Swift's own threads can each have one for each core.
        let stacks: Int = (3 * System.coreCount + 4) * min(limit(of: RLIMIT_STACK) ?? 8 << 20, 1 << 30)
        let status: String = SmallFile.text("/proc/self/status") ?? ""
        return [("VmSize:", RLIMIT_AS), ("VmData:", RLIMIT_DATA)].compactMap { field, resource in
            limit(of: resource).map { max(0, $0 - bytes(field, in: status) - stacks) }
        }.min()
    }

    private static func limit(of resource: __rlimit_resource) -> Int? {
        var limits = rlimit()
        guard getrlimit(__rlimit_resource_t(resource.rawValue), &limits) == 0 else { return nil }
        // No limit is the largest unsigned number.
        return Int(exactly: limits.rlim_cur)
    }

    /// A size in `/proc/self/status`.
    private static func bytes(_ field: String, in status: String) -> Int {
        let line: Substring = status.split(separator: "\n").first { $0.hasPrefix(field) } ?? ""
        return (Int(line.filter(\.isNumber)) ?? 0) << 10
    }
}
