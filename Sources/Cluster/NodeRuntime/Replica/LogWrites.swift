import Raft

/// The log's writes on their way to the disk, and the messages that wait for them.
struct LogWrites: ~Copyable {
    /// The last tick at which the replica applied or stored something, or had nothing to do.
    private(set) var progressAt: UInt64 = 0
    /// How far it had come by then.
    private var progress: (applied: LogIndex, durable: UInt64) = (0, 0)
    /// Messages that must not leave before a write is durable.
    private var held: [(write: UInt64, messages: [Message])] = []
    /// The numbers of the newest write that was handed out, and of the newest one that is durable.
    private var lastWrite: UInt64 = 0
    private var lastDurable: UInt64 = 0

    var awaitsDisk: Bool { lastDurable < lastWrite }

    /// Gives the driver a write, and the messages that need not wait for it.
    mutating func handOut(_ messages: [Message], _ write: Write?, into outputs: inout Outputs) {
        for message in messages { outputs.messages.append(Outgoing(.raft(message), to: message.to)) }
        guard let write else { return }
        if !write.messagesAfterSync.isEmpty { held.append((write.number, write.messagesAfterSync)) }
        lastWrite = write.number
        outputs.writes.append(write)
    }

    /// Notes that this write and all earlier ones are durable, and sends the messages that have waited for them.
    mutating func written(_ number: UInt64, into outputs: inout Outputs) {
        lastDurable = max(lastDurable, number)
        while let first = held.first, first.write <= number {
            for message in first.messages { outputs.messages.append(Outgoing(.raft(message), to: message.to)) }
            held.removeFirst()
        }
    }

    mutating func noteProgress(applied: LogIndex, committed: LogIndex, at tick: UInt64) {
        let isIdle: Bool = lastDurable == lastWrite && applied >= committed
        if isIdle || progress != (applied, lastDurable) { (progressAt, progress) = (tick, (applied, lastDurable)) }
    }
}
