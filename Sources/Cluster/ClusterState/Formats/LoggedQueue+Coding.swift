import Basics
import LimiterCore

extension ByteWriter {
    mutating func write(queues: [LoggedQueue]) {
        write(each: queues) { writer, queue in
            writer.write(queue.key)
            writer.write(queue.turns != nil)
            guard let turns = queue.turns else { return }
            writer.write(each: turns) { writer, turn in
                writer.write(turn.id)
                writer.write(turn.time)
                writer.write(turn.due.ns)
            }
        }
    }
}

extension ByteReader {
    mutating func readQueues(limit: Int) throws(DecodingFailure) -> [LoggedQueue] {
        try readEach(limit: limit, bytesEach: 17) { (reader: inout ByteReader) throws(DecodingFailure) -> LoggedQueue in
            LoggedQueue(of: try reader.readBucketID(), turns: try reader.readBool() ? reader.readTurns() : nil)
        }
    }

    private mutating func readTurns() throws(DecodingFailure) -> [LoggedQueue.Turn] {
        try readEach(limit: LoggedQueue.maximumTurns, bytesEach: 24) {
            (reader: inout ByteReader) throws(DecodingFailure) -> LoggedQueue.Turn in
            let turn = LoggedQueue.Turn(id: try reader.read(), time: try reader.read(), due: try reader.readPoint())
            guard turn.time > 0 else { throw DecodingFailure("a turn without tokens before offset \(reader.consumed)") }
            return turn
        }
    }
}
