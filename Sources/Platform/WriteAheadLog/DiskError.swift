/// An operation on the data folder failed.
public struct DiskError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The kinds of failure that an operator handles differently.
    public enum Code: Equatable, Sendable {
        /// The disk is full, or the quota is used up.
        case full
        /// This process may not use the folder or a file in it.
        case notPermitted
        /// Another process uses the folder.
        case locked
        /// The process or the system has reached its limit of open files and connections.
        case outOfDescriptors
        /// Anything else, most likely a broken disk.
        case failed
    }

    /// The kind of failure.
    public var code: Code
    /// The operation that failed, such as "writing segment-00000001".
    public var operation: String
    /// The path of the data folder.
    public var directory: String
    /// The system's error message.
    public var cause: String

    /// An error of a ``Disk``.
    public init(code: Code, operation: String, directory: String, cause: String) {
        self.code = code
        self.operation = operation
        self.directory = directory
        self.cause = cause
    }

    public var description: String {
        let what = "\(operation) in \(directory) failed: \(cause)."
        switch code {
        case .full:
            return "\(what) Free some space on that disk, then start the node again: it continues where it stopped."
        case .notPermitted:
            return "\(what) Let the user that runs the node own the folder and everything in it."
        case .locked:
            return "\(what) Only one process may use a data folder: stop the other one, or use another folder."
        case .outOfDescriptors:
            return
                "\(what) Raise the limit of open files (ulimit -n, LimitNOFILE= in systemd), then start the node again."
        case .failed:
            return "\(what) The node stops, since it can no longer tell what is on the disk. Check the disk "
                + "(dmesg, smartctl), then start the node again."
        }
    }
}
