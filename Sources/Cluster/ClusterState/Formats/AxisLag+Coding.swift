import MillraceBasics

extension ByteWriter {
    mutating func write(axisLag: AxisLag?) {
        write(axisLag != nil)
        guard let axisLag else { return }
        write(axisLag.since)
        write(axisLag.time)
    }
}

extension ByteReader {
    mutating func readAxisLag() throws(DecodingFailure) -> AxisLag? {
        guard try readBool() else { return nil }
        let (since, time): (UInt64, Int64) = (try read(), try read())
        guard let axisLag = AxisLag(since: since, time: time) else {
            throw DecodingFailure("no axis can fall back by \(time) ns")
        }
        return axisLag
    }
}
