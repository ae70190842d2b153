/// What this process has used, and the limits that `ulimit` sets for it.
package enum ProcessResources {
    #if canImport(Darwin) || canImport(Musl)
        private typealias Resource = CInt

        private static func number(of resource: Resource) -> CInt { resource }
    #else
        private typealias Resource = __rlimit_resource

        private static func number(of resource: Resource) -> __rlimit_resource_t { .init(resource.rawValue) }
    #endif

    /// The processor time and the other counters of all threads together.
    package static func usage() -> rusage {
        var usage: rusage = rusage()
        #if canImport(Darwin) || canImport(Musl)
            getrusage(RUSAGE_SELF, &usage)
        #else
            getrusage(__rusage_who_t(RUSAGE_SELF.rawValue), &usage)
        #endif
        return usage
    }

    /// Raises the soft limit of open files as far as the system permits. Returns the new limit, or `maximum` if that is
    /// less; nil if the system does not say.
    package static func raiseOpenFiles(upTo maximum: Int) -> Int? {
        guard var limit: rlimit = limits(of: RLIMIT_NOFILE) else { return nil }
        let ceiling = rlim_t(min(maximum, kernelsOpenFiles))
        let wanted: rlim_t = min(limit.rlim_max, ceiling)
        if limit.rlim_cur < wanted {
            var raised: rlimit = limit
            raised.rlim_cur = wanted
            if setrlimit(number(of: RLIMIT_NOFILE), &raised) == 0 { limit = raised }
        }
        return Int(min(limit.rlim_cur, ceiling))
    }

    /// Keeps Glibc's allocator from reserving 64 MiB for each thread, if the address space is limited. Call it first.
    package static func spareAddressSpace() {
        #if !canImport(Darwin)
            // Swift's Glibc module lacks `mallopt` and `M_ARENA_MAX`.
            guard softLimit(of: RLIMIT_AS) != nil, let mallopt = dlsym(nil, "mallopt") else { return }
            let maximumArenas: CInt = -8
            _ = unsafeBitCast(mallopt, to: (@convention(c) (CInt, CInt) -> CInt).self)(maximumArenas, 1)
        #endif
    }

    /// How many more bytes `ulimit -v` and `ulimit -d` let this process get once it has started so many threads. They
    /// count all that it has mapped, also if it never uses that.
    ///
    /// Nil if there is no such limit. Always nil on macOS, where a process maps far more than the machine's memory.
    package static func room(besideThreads threads: Int) -> Int? {
        #if canImport(Darwin)
            return nil
        #else
            let stacks: Int = threads * min(softLimit(of: RLIMIT_STACK) ?? 8 << 20, 1 << 30)
            let status: [Substring] = (SmallFile.text("/proc/self/status") ?? "").split(separator: "\n")
            func bytes(_ field: String) -> Int {
                let line: Substring = status.first { $0.hasPrefix(field) } ?? ""
                return (Int(line.filter(\.isNumber)) ?? 0) << 10
            }
            return [("VmSize:", RLIMIT_AS), ("VmData:", RLIMIT_DATA)].compactMap { field, resource in
                softLimit(of: resource).map { max(0, $0 - bytes(field) - stacks) }
            }.min()
        #endif
    }

    /// A limit of open files that applies in addition to the hard one. On macOS, the hard limit is usually infinite.
    private static var kernelsOpenFiles: Int {
        #if canImport(Darwin)
            var (count, length): (CInt, Int) = (0, MemoryLayout<CInt>.size)
            return Int(sysctlbyname("kern.maxfilesperproc", &count, &length, nil, 0) == 0 ? count : OPEN_MAX)
        #else
            return .max
        #endif
    }

    private static func limits(of resource: Resource) -> rlimit? {
        var limits: rlimit = rlimit()
        return getrlimit(number(of: resource), &limits) == 0 ? limits : nil
    }

    #if !canImport(Darwin)
        private static func softLimit(of resource: Resource) -> Int? {
            // No limit is the largest unsigned number.
            limits(of: resource).flatMap { Int(exactly: $0.rlim_cur) }
        }
    #endif
}
