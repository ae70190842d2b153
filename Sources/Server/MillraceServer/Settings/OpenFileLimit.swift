import MillraceSystemCalls

/// The process's limit of open files. Connections count as files, and the usual soft limit of 1,024 is soon used up.
public enum OpenFileLimit {
    /// The maximum to request. All connections together need less.
    private static let maximum: Int = 1 << 20

    /// Raises the soft limit as far as the system permits. Returns the new limit.
    public static func raise() -> Int { ProcessResources.raiseOpenFiles(upTo: maximum) ?? 1_024 }
}
