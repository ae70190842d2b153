import MillraceBasics
import MillraceLimiterCore

extension ByteWriter {
    mutating func write(queues: [LoggedQueue]) {
        write(each: queues) { writer, queue in
            writer.write(queue.key)
            writer.write(queue.unlistedEnd.ns)
            writer.write(each: queue.turns) { writer, turn in
                writer.write(turn.id)
                writer.write(turn.time)
                writer.write(turn.due.ns)
            }
        }
    }
}

extension ByteReader {
    mutating func readQueues(limit: Int) throws(DecodingFailure) -> [LoggedQueue] {
        try readEach(limit: limit, bytesEach: 24) { (reader: inout ByteReader) throws(DecodingFailure) -> LoggedQueue in
            try LoggedQueue(of: reader.readBucketID(), unlistedEnd: reader.readPoint(), turns: reader.readTurns())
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
