package import MillraceBasics
import MillraceLimiterCore

extension ByteWriter {
    package mutating func write(_ batch: AccountBatch) {
        write(batch.proposer)
        write(batch.number)
        write(batch.after)
        write(batch.clock.wall)
        write(batch.clock.passed)
        write(batch.operations)
        guard let deadline = batch.deadline else { return }
        write(deadline)
        write(varying: batch.clock.leap)
        if let refill = batch.clock.refill { write(refill) }
    }

    mutating func write(_ processID: NodeProcessID) {
        write(processID.node.rawValue)
        write(processID.incarnation)
    }
}

extension ByteReader {
    /// Reads a batch. Only one that `endsEntry` can have a reading of the clock of rates.
    package mutating func readAccountBatch(endsEntry: Bool = true) throws(DecodingFailure) -> AccountBatch {
        var batch = AccountBatch(
            proposer: try readNodeProcessID(), number: try read(), after: try read(), operations: [])
        batch.clock = ClockReading(wall: try readTime(), passed: try readTime())
        batch.operations = try readAccountOperations()
        if remaining > 0 {
            batch.deadline = try readTime()
            batch.clock.leap = try readVarying()
            if endsEntry, remaining > 0 { batch.clock.refill = try readRefillReading() }
        }
        return batch
    }

    mutating func readNodeProcessID() throws(DecodingFailure) -> NodeProcessID {
        NodeProcessID(node: NodeID(try read()), incarnation: try read())
    }
}
