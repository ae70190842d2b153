import MillraceSystemCalls

/// Keeps two processes of one machine from running with copies of one data folder.
///
/// Both would vote and acknowledge under the same disk identity. So two leaders could be elected, and each would hand
/// out the same tokens. The folder's own lock does not help, because a copy is another folder.
///
/// The claimed name contains the random number of the disk, so only a process that can read the folder can take it.
final class DiskClaim: Sendable {
    private let name: NameClaim

    /// Nil if another process has claimed the disk.
    init?(disk: UInt64) {
        guard let name = NameClaim("millrace-disk-\(String(disk, radix: 16))") else { return nil }
        self.name = name
    }
}
