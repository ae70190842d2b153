public import MillraceBasics

// The slots' part of a snapshot. Equal tables give equal bytes.

/// Set in the state of a client's first entry if its lead follows. Earlier formats have no leads.
private let hasLead: UInt8 = 4

extension ByteWriter {
    public mutating func write(_ table: SlotTable) {
        write(table.nextArrival)
        var leads = table.leads
        write(each: table.entries.values.sorted { $0.arrival < $1.arrival }) { writer, entry in
            writer.write(entry.arrival)
            writer.write(entry.claim)
            let kind: UInt8 = entry.grant.map { $0.isOffer ? 2 : 1 } ?? 0
            let lead = leads.removeValue(forKey: entry.share)
            writer.write(lead == nil ? kind : kind | hasLead)
            if let lead { writer.write(Int64(lead)) }
            guard let grant = entry.grant else { return }
            writer.write(UInt32(grant.slot))
            writer.write(grant.generation)
            writer.write(grant.since)
        }
    }
}

extension ByteReader {
    public mutating func readSlotTable() throws(DecodingFailure) -> SlotTable {
        let nextArrival = try read(UInt64.self)
        // It grows by one with each claim, so no cluster gets that far.
        guard nextArrival < 1 << 63 else { throw DecodingFailure("\(nextArrival) claims of slots") }
        var leads: [SlotTable.Share: Int] = [:]
        let entries = try readEach(limit: SlotTable.maximumClaims, bytesEach: 66) {
            (reader: inout ByteReader) throws(DecodingFailure) -> SlotTable.Entry in
            let arrival = try reader.read(UInt64.self)
            var entry = SlotTable.Entry(claim: try reader.readSlotClaim(), arrival: arrival)
            let state = try reader.read(UInt8.self)
            if state & hasLead != 0 {
                let lead = Int(try reader.read(Int64.self))
                guard lead.magnitude <= SlotTable.leadBound else { throw DecodingFailure("a client's lead of \(lead)") }
                leads[entry.share] = lead
            }
            let kind = state & ~hasLead
            guard kind <= 2 else { throw DecodingFailure("an unknown state \(kind) of a slot") }
            guard kind > 0 else { return entry }
            let slot = try reader.read(UInt32.self)
            guard slot < UInt32(SlotTable.maximumClaims) else { throw DecodingFailure("there is no slot \(slot)") }
            entry.grant = SlotTable.Grant(
                slot: Int(slot), generation: try reader.read(), since: try reader.read(), isOffer: kind == 2)
            return entry
        }
        guard Set(entries.map(\.claim.id)).count == entries.count else {
            throw DecodingFailure("duplicate slot")
        }
        return SlotTable(entries: entries, nextArrival: nextArrival, leads: leads)
    }
}
