import MillraceSystemCalls

/// The file that a data folder has from the start of `millrace restore` until its log is whole.
///
/// The log alone cannot show an unfinished restore. Before its snapshot is written, it looks like that of a new node,
/// which would form an empty cluster.
package enum RestoreMark {
    /// The file is empty, so that it fits on a full disk.
    package static let name: String = "restoring"

    /// Throws if the folder has the mark.
    package static func checkIsAbsent(in folder: String) throws(StartFailure) {
        guard access("\(folder)/\(name)", F_OK) == 0 else { return }
        throw StartFailure(
            .configuration,
            "the restore into '\(folder)' has not finished, so the folder lacks the backup's data: run 'millrace "
                + "restore' again. To start without the backup, delete the folder's files")
    }
}
