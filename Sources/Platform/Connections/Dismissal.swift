public import NIOCore

/// Why the node closes a connection. Its handlers get this as an event just before, so that they can tell the client.
public enum Dismissal: Error {
    /// The node has too many connections, and another client needs this one's place.
    case connections
    /// The node is short of memory, and this connection uses the most.
    case memory
    /// The client has exceeded a limit of its protocol.
    case excess

    /// Closes a connection for this reason. Safe to call from any thread.
    public func close(_ channel: any Channel) {
        channel.eventLoop.execute {
            if channel.isActive { channel.pipeline.fireUserInboundEventTriggered(self) }
            channel.close(promise: nil)
        }
    }
}
