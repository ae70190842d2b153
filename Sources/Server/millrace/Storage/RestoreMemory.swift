import MillraceServer

/// Compares the memory that a restore may use with the size of its backup.
///
/// A process that runs out of memory ends without a chance to say so, so this is judged beforehand. The need depends on
/// the kinds of keys. One safe factor would refuse restores that fit, when the operator may have no other machine.
struct RestoreMemory {
    let bytes: Int

    /// A restore holds the backup, the state in it and the new snapshot at once.
    private static let leastFactor: Int = 3
    /// Keys with credits and terms of their own take about seven times their size.
    private static let safeFactor: Int = 8
    /// What the program takes without a backup.
    private static let programBytes: Int = 48 << 20
    private static let remedy: String = "raise the limit of its container or of ulimit, or use a larger machine"

    /// Throws if a backup of this size cannot fit.
    func checkCanHold(backupBytes: Int) throws(StartFailure) {
        guard backupBytes > bytes / Self.leastFactor else { return }
        throw StartFailure(
            .configuration,
            "there is too little memory. A restore needs \(Self.leastFactor) to \(Self.safeFactor) times the backup's "
                + "size, and this process may use \(bytes >> 20) MiB: \(Self.remedy)")
    }

    /// What to tell the operator if a backup of this size may not fit; nil if it does.
    func warning(backupBytes: Int) -> String? {
        let need: Int = Self.programBytes + Self.safeFactor * backupBytes
        guard need > bytes else { return nil }
        return "this restore may need \(need >> 20) MiB, and the process may use \(bytes >> 20) MiB. If it crashes or "
            + "is killed, there is too little memory: \(Self.remedy)"
    }
}
