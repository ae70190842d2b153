import MillraceBasics
import MillraceDescriptors
import MillraceLimiterCore

extension ByteWriter {
    mutating func write(_ domains: Domains) {
        write(each: domains.current) { $0.write($1) }
        write(domains.forgotten)
        write(each: domains.changes) { writer, change in
            writer.write(change.version)
            writer.write(change.name)
            writer.write(change.origin)
            writer.write(change.before != nil)
            if let before = change.before { writer.write(before) }
        }
    }
}

extension Domains {
    init(from reader: inout ByteReader, format: Format) throws(DecodingFailure) {
        current = try reader.readEach(limit: Domain.maximumDomains, bytesEach: 8) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Domain in try reader.readDomain()
        }
        forgotten = try reader.read()
        changes = try reader.readEach(limit: Domains.maximumChanges, bytesEach: 13) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Change in
            Change(
                version: try reader.read(), name: try reader.readString(limit: Domain.maximumNameBytes),
                origin: format >= .keys ? try reader.readOrigin() : .unknown,
                before: try reader.readBool() ? try reader.readDomain() : nil)
        }
    }
}
