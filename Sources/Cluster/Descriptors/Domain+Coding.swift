package import MillraceBasics

// The bytes of domains in log entries and snapshots.

extension ByteWriter {
    package mutating func write(_ domain: Domain) {
        // Earlier releases know one way of counting. No domain of theirs has an empty name, so that marks the rest.
        if domain.counting != .separateBuckets || domain.name.isEmpty {
            write("")
            write((domain.counting ?? .standard).rawValue)
        }
        write(domain.name)
        write(each: domain.descriptors) { writer, descriptor in
            // 0 for the top of the tree.
            writer.write(UInt32(descriptor.parent.map { $0 + 1 } ?? 0))
            writer.write(descriptor.key)
            writer.write(descriptor.value)
            writer.write(descriptor.sharesBucket)
            writer.write(descriptor.limit != nil)
            if let limit = descriptor.limit { writer.write(limit) }
        }
    }

    private mutating func write(_ limit: DescriptorLimit) {
        switch limit.amount {
        case .rule(let name):
            write(UInt8(0))
            write(name)
        case .unlimited:
            write(UInt8(1))
        case .nothing(let unit):
            write(UInt8(2))
            write(unit.rawValue)
        }
        write(limit.name)
        write(each: limit.replaces) { $0.write($1) }
        write(limit.isQuota)
    }
}

extension ByteReader {
    package mutating func readDomain() throws(DecodingFailure) -> Domain {
        var name: String = try readString(limit: Domain.maximumNameBytes)
        var counting: Counting = .separateBuckets
        if name.isEmpty {
            guard let known = Counting(rawValue: try read()) else {
                throw DecodingFailure("an unknown way of counting")
            }
            (counting, name) = (known, try readString(limit: Domain.maximumNameBytes))
        }
        var count = 0
        let descriptors = try readEach(limit: Domain.maximumDescriptors, bytesEach: 14) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Descriptor in
            let parent = Int(try reader.read(UInt32.self)) - 1
            guard parent < count else { throw DecodingFailure("a descriptor precedes its parent") }
            count += 1
            let (key, value, sharesBucket) = (try reader.readText(), try reader.readText(), try reader.readBool())
            return Descriptor(
                parent: parent < 0 ? nil : parent, key: key, value: value,
                limit: try reader.readBool() ? try reader.readDescriptorLimit() : nil, sharesBucket: sharesBucket)
        }
        return Domain(name: name, descriptors: descriptors, counting: counting)
    }

    private mutating func readText() throws(DecodingFailure) -> String {
        try readString(limit: Descriptor.maximumTextBytes)
    }

    private mutating func readDescriptorLimit() throws(DecodingFailure) -> DescriptorLimit {
        let amount: DescriptorLimit.Amount
        switch try read(UInt8.self) {
        case 0: amount = .rule(try readString(limit: Domain.maximumRuleNameLength))
        case 1: amount = .unlimited
        case 2:
            guard let unit = TimeUnit(rawValue: try read()) else { throw DecodingFailure("an unknown unit of time") }
            amount = .nothing(per: unit)
        case let kind: throw DecodingFailure("an unknown kind of limit: \(kind)")
        }
        return DescriptorLimit(
            amount, name: try readText(),
            replaces: try readEach(limit: DescriptorLimit.maximumReplaced, bytesEach: 4) {
                (reader: inout ByteReader) throws(DecodingFailure) -> String in try reader.readText()
            }, isQuota: try readBool())
    }
}
