import Basics

extension ByteWriter {
    mutating func write(setback: Setback?) {
        write(setback != nil)
        guard let setback else { return }
        write(setback.since)
        write(setback.time)
    }
}

extension ByteReader {
    mutating func readSetback() throws(DecodingFailure) -> Setback? {
        guard try readBool() else { return nil }
        let (since, time): (UInt64, Int64) = (try read(), try read())
        guard let setback = Setback(since: since, time: time) else {
            throw DecodingFailure("no axis can fall back by \(time) ns")
        }
        return setback
    }
}
