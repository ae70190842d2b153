/// Something that was durable is damaged or missing. The node must not vote or lead with what is left.
public struct LogCorrupted: Error, Equatable, Sendable, CustomStringConvertible {
    /// The name of the damaged file in the data folder.
    public var file: String
    /// The position of the damage, in bytes from the start of the file.
    public var offset: Int
    /// What is wrong there.
    public var reason: String

    /// Damage at one place of one file.
    public init(file: String, offset: Int, reason: String) {
        self.file = file
        self.offset = offset
        self.reason = reason
    }

    public var description: String {
        """
        The log is damaged: \(file), byte \(offset): \(reason). \
        This node does not start, because it may have forgotten votes or entries that it promised to keep. \
        To rejoin, check the disk, move the data folder away and start the node again with an empty one: \
        it joins as a new incarnation and gets everything from the other nodes. \
        As long as a majority of the cluster's nodes is healthy, nothing is lost.
        """
    }
}
