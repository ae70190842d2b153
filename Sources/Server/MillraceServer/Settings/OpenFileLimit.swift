import Glibc

/// The process's limit of open files. Connections count as files, and the usual soft limit of 1,024 is soon used up.
public enum OpenFileLimit {
    /// The maximum to request. All connections together need less.
    private static let maximum: rlim_t = 1 << 20

    /// Raises the soft limit as far as the system permits. Returns the new limit.
    public static func raise() -> Int {
        var limit = rlimit()
        guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return 1_024 }
        let wanted = min(limit.rlim_max, maximum)
        if limit.rlim_cur < wanted {
            var raised = limit
            raised.rlim_cur = wanted
            if setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &raised) == 0 { limit = raised }
        }
        return Int(min(limit.rlim_cur, maximum))
    }
}
