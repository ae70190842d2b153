import MillraceTables
import MillraceBasics
import MillraceLimiterCore

extension KeyDetails {
    /// A snapshot has the names of `keys` among the details.
    func encode(into writer: inout ByteWriter, namesOf keys: KeyImage, at now: Moment) {
        let clock: ClusterClock = now.clock
        writer.write(each: planNames.values.sorted()) { $0.write($1) }
        writer.write(each: zones.keys.sorted()) { $0.write(zones[$1]!) }
        writer.write(keys.names, where: { !clock.isPast($0.keptUntil) }) { writer, name in
            writer.write(name.key)
            writer.write(name.rule)
            writer.write(name.plan.rawValue)
            writer.write(name.usedUntil)
            writer.write(name.heldUntil)
        }
        writer.write(terms, where: { _ in true }) { writer, own in
            writer.write(own.terms)
            writer.write(own.rule)
            writer.write(own.hasHadCredits)
            if !now.semantics.lacksRows { writer.write(varying: own.terms.cap.map { $0 + 1 } ?? 0) }
            guard own.hasHadCredits else { return }
            writer.write(varying: own.armedBelow)
            writer.write(own.wasRefused)
            if !now.semantics.lacksRows { writer.write(varying: own.owed) }
        }
        writer.write(bills, where: { !clock.isPast($0.keptUntil) }) { writer, bill in
            writer.write(bill.current)
            writer.write(bill.previous)
            writer.write(bill.keptUntil)
            writer.write(UInt8(bill.isFixed ? 1 : 0) | (bill.current.isFree ? 2 : 0) | (bill.previous.isFree ? 4 : 0))
        }
        writer.write(slides, where: { !clock.isPast($0.keptUntil) }) { writer, slide in
            slide.usage.encode(into: &writer)
            writer.write(varying: slide.length - Period.lengths.lowerBound)
            writer.write(slide.keptUntil)
        }
    }

    mutating func read(from reader: inout ByteReader, namesInto keys: inout KeyStore, _ semantics: Semantics)
        throws(DecodingFailure)
    {
        for _ in 0..<(try reader.readCount(limit: KeyDetails.maximumPlanNames, bytesEach: 5)) {
            let name: String = try reader.readString(limit: Rule.maximumNameLength)
            planNames[PlanID(name: name)] = name
        }
        for _ in 0..<(try reader.readCount(limit: KeyChangeCheck.maximumZones, bytesEach: 13)) {
            let zone: TimeZoneRules = try reader.readZone()
            zones[zone.name] = zone
        }
        let names: Int = try reader.readCount(bytesEach: 41)
        keys.reserve(names: names)
        for _ in 0..<names {
            let account: BucketID = try reader.readBucketID()
            try keys.customers.setName(
                of: account,
                to: AccountName(
                    key: reader.readKey(), rule: reader.read(), plan: PlanID(rawValue: reader.read()),
                    usedUntil: reader.read(), heldUntil: reader.read()))
            keys.gatherCounter(of: account)
        }
        for _ in 0..<(try reader.readCount(bytesEach: 32, for: &terms)) {
            let id: BucketID = try reader.readBucketID()
            var own = try StoredTerms(
                terms: reader.readKeyTerms(), rule: reader.read(), hasHadCredits: reader.readBool())
            if !semantics.lacksRows, case let cap = try reader.readVarying(), cap > 0 { own.terms.cap = cap - 1 }
            if own.hasHadCredits, !semantics.lacksLedger {
                (own.armedBelow, own.wasRefused) = try (reader.readVarying(upTo: .max), reader.readBool())
            }
            if own.hasHadCredits, !semantics.lacksRows { own.owed = try reader.readVarying(upTo: Quota.maximumTokens) }
            store(own, as: id)
        }
        for _ in 0..<(try bills.readCount(bytesEach: 75, from: &reader)) {
            let id: BucketID = try reader.readBucketID()
            var bill = try Bill(
                current: reader.readBilled(), previous: reader.readBilled(), keptUntil: reader.read(), isFixed: false)
            let flags: Int64 = try reader.readVarying(upTo: semantics.lacksRows ? 1 : 7)
            (bill.isFixed, bill.current.isFree, bill.previous.isFree) = (flags & 1 != 0, flags & 2 != 0, flags & 4 != 0)
            bills.set(id, to: bill)
        }
        for _ in 0..<(try reader.readCount(bytesEach: 24, for: &slides)) {
            let id: BucketID = try reader.readBucketID()
            try store(
                Slide(
                    usage: SlidingUsage(from: &reader),
                    length: reader.readVarying(upTo: Period.lengths.upperBound) + Period.lengths.lowerBound,
                    keptUntil: reader.read()), as: id)
        }
    }
}

extension ByteWriter {
    fileprivate mutating func write(_ window: Bill.Window) {
        write(window.start)
        write(window.end)
        write(varying: window.limit + 1)
        write(window.plan.rawValue)
        write(varying: window.fromCredits)
        write(varying: window.granted)
    }
}

extension ByteReader {
    fileprivate mutating func readBilled() throws(DecodingFailure) -> Bill.Window {
        try Bill.Window(
            start: readTime(), end: readTime(), limit: readVarying() - 1, plan: PlanID(rawValue: read()),
            fromCredits: readVarying(), granted: readVarying(upTo: Quota.maximumTokens))
    }
}
