/// The file operations that the log needs, in one folder. ``FileDisk`` is the real one. A simulation can have its own.
///
/// A crash may lose any part of what was written to a file after the file's last ``sync(_:)``. ``replace(_:with:)`` and
/// ``remove(_:)`` are durable when they return. Every error is final: the log never repeats a failed call, because the
/// system may have dropped the data that it failed to write. Even the next process may still read that data, although
/// no sync will make it durable.
public protocol Disk: AnyObject, Sendable {
    /// The names of all files in the folder.
    func list() throws(DiskError) -> [String]
    /// The whole content of a file.
    func read(_ file: String) throws(DiskError) -> [UInt8]
    /// Writes all of `bytes` at `offset`. Creates the file if it does not exist.
    func write(_ bytes: [UInt8], to file: String, at offset: Int) throws(DiskError)
    /// Makes everything written to the file durable.
    func sync(_ file: String) throws(DiskError)
    /// Renames `file`, which must be synced, to `target`. Replaces an older `target` in one step. Durable on return.
    func replace(_ target: String, with file: String) throws(DiskError)
    /// Removes a file. Durable on return.
    func remove(_ file: String) throws(DiskError)
    /// Says that the log no longer needs the file open.
    func release(_ file: String)
    /// Unlocks the folder, so that another process can use it.
    func close()
}

extension Disk {
    /// Replaces a whole file. After a crash, it has either the old content or the new one.
    func writeWhole(_ bytes: [UInt8], to file: String) throws(DiskError) {
        let unfinished = file + FileName.unfinishedSuffix
        try write(bytes, to: unfinished, at: 0)
        try sync(unfinished)
        try replace(file, with: unfinished)
        release(file)
    }
}
