import MillraceAccounts
import MillraceBasics
import MillraceClusterState

extension NodeStatus {
    /// The status as bytes, which travel with a heartbeat's answer.
    public func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 64)
        writer.write(incarnation)
        writer.write(applied)
        writer.write(served)
        writer.write(isDraining)
        writer.write(newestFormat.rawValue)
        writer.write(address?.host ?? "")
        writer.write(UInt16(address?.port ?? 0))
        writer.write(misses)
        writer.write(maximumKeys)
        writer.write(isMeasuring)
        if let wallClock { writer.write(wallClock) }
        if wallClock != nil, wallLeap > 0 || !refill.isEmpty { writer.write(varying: wallLeap) }
        for estimate in refill where wallClock != nil { writer.write(estimate) }
        return writer.bytes
    }

    /// Nil if the bytes are not a status, for example from a node that has not applied anything yet.
    public init?(decoding bytes: [UInt8]) {
        var reader = ByteReader(bytes)
        do {
            self.init(
                incarnation: try reader.read(), applied: try reader.read(), served: try reader.read(),
                isDraining: try reader.readBool())
            // A format that this node does not know yet is as good as the newest one that it knows.
            newestFormat = Format(rawValue: try reader.read()) ?? .newest
            let host = try reader.readString(limit: Address.maximumHostBytes)
            let port = Int(try reader.read(UInt16.self))
            if !host.isEmpty, port > 0 { address = Address(host: host, port: port) }
            misses = try reader.read()
            (maximumKeys, isMeasuring) = (try reader.read(), try reader.readBool())
            if reader.remaining > 0 { wallClock = try reader.read(Int64.self) }
            if reader.remaining > 0 { wallLeap = try reader.readVarying() }
            while reader.remaining > 0, refill.count < 2 { refill.append(try reader.readRefillEstimate()) }
            try reader.finish()
        } catch {
            return nil
        }
    }
}
