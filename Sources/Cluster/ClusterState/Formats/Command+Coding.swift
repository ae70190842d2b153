import MillraceAccounts
public import MillraceBasics
import MillraceDescriptors
import MillraceLimiterCore
import MillraceSlots

// The bytes of a log entry: a format version, a kind, the fields in the order of their declaration.

extension Command {
    /// The format that the log must have before a node may propose this entry.
    public var firstFormat: Format {
        switch self {
        case .genesis, .upgrade: .fixedMembers
        default: .oldestServed
        }
    }

    /// Whether the bytes of an entry are in a format that nodes may still propose.
    public static func isServed(_ bytes: [UInt8]) -> Bool { bytes.first ?? 0 >= Format.oldestServed.rawValue }

    /// The bytes of the entry, for a log that has this format.
    public func encoded(as format: Format = .newest) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(max(format, .oldestServed).rawValue)
        switch self {
        case .genesis(let genesis):
            writer.write(UInt8(1))
            genesis.encode(into: &writer)
        case .rules(let changes, let request, let origin, let condition):
            writer.write(UInt8(condition == .always ? 2 : 22))
            if case .ifHarmless(let surveyed) = condition { writer.write(surveyed) }
            writer.write(request)
            writer.write(origin)
            writer.write(each: changes) { $0.write($1) }
        case .rulesOfFormat3: preconditionFailure("entries of format 3 are only read")
        case .assign(let assignments):
            writer.write(UInt8(3))
            writer.write(each: assignments) { writer, assignment in
                writer.write(assignment.range.rawValue)
                writer.write(assignment.replaces)
                writer.write(assignment.node.rawValue)
                writer.write(assignment.incarnation)
            }
        case .covers(let covers, let request):
            writer.write(UInt8(4))
            writer.write(request)
            writer.write(each: covers) { writer, cover in
                writer.write(cover.range.rawValue)
                writer.write(cover.epoch)
                writer.write(cover.stamp.ns)
                writer.write(cover.horizon.ns)
                writer.write(cover.bounds)
                writer.write(cover.firstBound)
                writer.write(axisLag: cover.axisLag)
                writer.write(queues: cover.queues)
                writer.write(cover.followed)
            }
        case .release(let chunk):
            writer.write(UInt8(5))
            writer.write(chunk.range.rawValue)
            writer.write(chunk.epoch)
            writer.write(chunk.chunk)
            writer.write(chunk.count)
            writer.write(chunk.stamp.ns)
            writer.write(chunk.tats)
            writer.write(floors: chunk.floors)
            writer.write(handover: chunk.handover)
        case .members(let changes, let request):
            writer.write(UInt8(6))
            writer.write(request)
            writer.write(each: changes) { $0.write($1) }
        case .upgrade(let format):
            writer.write(UInt8(7))
            writer.write(format.rawValue)
        case .slots(let operations, let request):
            writer.write(UInt8(8))
            writer.write(request)
            writer.write(each: operations) { $0.write($1) }
        case .budget(let keys):
            writer.write(UInt8(9))
            writer.write(UInt32(keys))
        case .outage(let stamps, let node, let isCertain, let request):
            writer.write(UInt8(10))
            writer.write(stamps)
            writer.write(node.rawValue)
            writer.write(isCertain)
            writer.write(request)
        case .accounts(let batch):
            writer.write(UInt8(11))
            writer.write(batch)
        }
        return writer.bytes
    }

    public init(decoding bytes: [UInt8]) throws(DecodingFailure) {
        if bytes.first == Format3.entryNumber {
            self = try Format3.command(decoding: bytes)
            return
        }
        var reader = ByteReader(bytes)
        let format = try reader.readFormat(of: "log entries")
        let kind = try reader.read(UInt8.self)
        switch kind {
        case 1:
            self = .genesis(try Genesis(from: &reader))
        case 22 where format >= .rows, 2:
            let condition: RuleCondition = kind == 2 ? .always : .ifHarmless(surveyed: try reader.read())
            let request = try reader.readRequestID()
            let origin = try reader.readOrigin()
            let changes = try reader.readEach(limit: Command.maximumRuleChanges, bytesEach: 5) {
                (reader: inout ByteReader) throws(DecodingFailure) -> RuleChange in try reader.readRuleChange()
            }
            self = .rules(changes, request, by: origin, when: condition)
        case 3:
            self = .assign(
                try reader.readEach(limit: RangeID.count, bytesEach: 21) {
                    (reader: inout ByteReader) throws(DecodingFailure) -> Assignment in
                    let (range, replaces) = (try reader.readRange(), try reader.read(UInt64.self))
                    let node = try reader.read(UInt32.self)
                    // In a snapshot, 0 means that the range has no owner.
                    guard node != 0 else { throw DecodingFailure("node 0 as the owner of range \(range)") }
                    return Assignment(
                        range: range, replaces: replaces, node: NodeID(node), incarnation: try reader.read())
                })
        case 4:
            let request = try reader.readRequestID()
            self = .covers(try reader.readCovers(format), request)
        case 5:
            var chunk = ReleaseChunk(
                range: try reader.readRange(), epoch: try reader.read(),
                chunk: (try reader.read(), of: try reader.read()), stamp: try reader.readPoint(),
                tats: try reader.readBounds(format, limit: Command.maximumBounds), floors: try reader.readFloors())
            if format >= .calls { chunk.handover = try reader.readHandover() }
            self = .release(chunk)
        case 6:
            let request = try reader.readRequestID()
            let changes = try reader.readEach(limit: Command.maximumMemberChanges, bytesEach: 5) {
                (reader: inout ByteReader) throws(DecodingFailure) -> MemberChange in try reader.readMemberChange()
            }
            self = .members(changes, request)
        case 7:
            self = .upgrade(to: try reader.readFormat(of: "log entries"))
        case 8:
            let request = try reader.readRequestID()
            self = .slots(
                try reader.readEach(limit: SlotOperation.maximumPerEntry, bytesEach: 9) {
                    (reader: inout ByteReader) throws(DecodingFailure) -> SlotOperation in
                    try reader.readSlotOperation()
                }, request)
        case 9:
            self = .budget(keys: Int(try reader.read(UInt32.self)))
        case 10:
            self = .outage(
                try reader.readStamps(), by: try reader.readNode(), isCertain: try reader.readBool(),
                try reader.readRequestID())
        case 11:
            self = .accounts(try reader.readAccountBatch())
        default:
            throw DecodingFailure("log entries of kind \(kind) are not known to this version of Millrace: upgrade it")
        }
        try reader.finish()
    }
}

extension Genesis {
    func encode(into writer: inout ByteWriter) {
        writer.write(secretHigh)
        writer.write(secretLow)
        writer.write(cluster)
        parameters.encode(into: &writer)
    }

    init(from reader: inout ByteReader) throws(DecodingFailure) {
        self.init(
            secretHigh: try reader.read(), secretLow: try reader.read(), cluster: try reader.read(),
            parameters: try ClusterParameters(from: &reader))
    }
}

extension ByteWriter {
    mutating func write(_ request: RequestID) {
        write(request.incarnation)
        write(request.number)
    }

    /// A mask of the floors that are in use, then those floors. Of the 64 classes, few are ever forgotten.
    mutating func write(floors: [AxisTime]) {
        write(floors.indices.reduce(0) { floors[$1] == .never ? $0 : $0 | 1 << UInt64($1) } as UInt64)
        for floor in floors where floor != .never { write(floor.ns) }
    }
}

extension ByteWriter {
    mutating func write(_ change: RuleChange) {
        switch change {
        case .put(let rule):
            write(UInt8(0))
            write(rule)
        case .delete(let name):
            write(UInt8(1))
            write(name)
        case .rollBack(let version, let prefix):
            write(UInt8(2))
            write(version)
            write(prefix)
        case .putDomain(let domain, let rules):
            write(UInt8(3))
            write(domain)
            write(each: rules) { $0.write($1) }
        case .deleteDomain(let name):
            write(UInt8(4))
            write(name)
        case .renewZones(let zones):
            write(UInt8(5))
            write(each: zones) { $0.write($1) }
        case .attributeMove(let name):
            write(UInt8(6))
            write(name)
        }
    }

    fileprivate mutating func write(_ change: MemberChange) {
        switch change {
        case .add(let member):
            write(UInt8(0))
            write(member)
        case .move(let member):
            write(UInt8(1))
            write(member)
        case .remove(let node):
            write(UInt8(2))
            write(node.rawValue)
        }
    }

    mutating func write(_ member: ClusterMember) {
        write(member.node.rawValue)
        write(member.address)
    }
}

extension ByteReader {
    mutating func readFormat(of what: String) throws(DecodingFailure) -> Format {
        let number = try read(UInt8.self)
        guard let format = Format(rawValue: number) else {
            throw DecodingFailure(format: number, of: what, known: Format.newest.rawValue)
        }
        return format
    }

    /// The number of a node. 0 is invalid.
    mutating func readNode() throws(DecodingFailure) -> NodeID {
        let node = NodeID(try read())
        guard node != NodeID(0) else { throw DecodingFailure("node 0 at offset \(consumed - 4)") }
        return node
    }

    mutating func readMember() throws(DecodingFailure) -> ClusterMember {
        ClusterMember(node: try readNode(), address: try readAddress())
    }

    mutating func readRuleChange() throws(DecodingFailure) -> RuleChange {
        switch try read(UInt8.self) {
        case 0: return .put(try readRule())
        case 1: return .delete(try readString(limit: Rule.maximumNameLength))
        case 2: return .rollBack(to: try read(), prefix: try readString(limit: Rule.maximumNameLength))
        case 3:
            return .putDomain(
                try readDomain(),
                rules: try readEach(limit: RuleDirectory.maximumRules, bytesEach: 16) {
                    (reader: inout ByteReader) throws(DecodingFailure) -> Rule in try reader.readRule()
                })
        case 4: return .deleteDomain(try readString(limit: Domain.maximumNameBytes))
        case 5:
            return .renewZones(
                try readEach(limit: RuleChange.maximumZones, bytesEach: 13) {
                    (reader: inout ByteReader) throws(DecodingFailure) -> TimeZoneRules in try reader.readZone()
                })
        case 6: return .attributeMove(try readString(limit: Rule.maximumNameLength))
        case let kind: throw DecodingFailure("an unknown rule change \(kind)")
        }
    }

    mutating func readMemberChange() throws(DecodingFailure) -> MemberChange {
        switch try read(UInt8.self) {
        case 0: return .add(try readMember())
        case 1: return .move(try readMember())
        case 2: return .remove(try readNode())
        case let kind: throw DecodingFailure("an unknown change of members \(kind)")
        }
    }

    mutating func readCovers(_ format: Format) throws(DecodingFailure) -> [Cover] {
        var (bounds, ends): ([Bound], [Int]) = ([], [])
        bounds.reserveCapacity(min(Command.maximumBounds, remaining / 24))
        ends.reserveCapacity(RangeID.count)
        var covers = try readEach(limit: RangeID.count, bytesEach: 29) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Cover in
            var cover = Cover(
                range: try reader.readRange(), epoch: try reader.read(), stamp: try reader.readPoint(),
                horizon: try reader.readPoint(), bounds: [])
            try reader.readBounds(format, limit: Command.maximumBounds, appendingTo: &bounds)
            ends.append(bounds.count)
            if format >= .keys { (cover.firstBound, cover.axisLag) = (try reader.read(), try reader.readAxisLag()) }
            guard format >= .calls else { return cover }
            (cover.queues, cover.followed) = (try reader.readQueues(limit: Command.maximumBounds), try reader.read())
            return cover
        }
        guard bounds.count <= Command.maximumBounds else {
            throw DecodingFailure(
                "\(bounds.count) bounds in one batch of covers; the maximum is \(Command.maximumBounds)")
        }
        covers.share(bounds, ends: ends)
        return covers
    }

    mutating func readRequestID() throws(DecodingFailure) -> RequestID {
        RequestID(incarnation: try read(), number: try read())
    }

    /// A point on an axis. One that no axis can reach would stay in the log's state for ever.
    mutating func readPoint() throws(DecodingFailure) -> AxisTime {
        let point = AxisTime(ns: try read())
        guard point.isPoint else { throw DecodingFailure("no axis can reach \(point)") }
        return point
    }

    /// All or none of the floors: empty if all are `.never`.
    mutating func readFloors() throws(DecodingFailure) -> [AxisTime] {
        let mask = try read(UInt64.self)
        guard mask != 0 else { return [] }
        var floors = Array(repeating: AxisTime.never, count: BucketID.classes)
        for kind in 0..<BucketID.classes where mask & 1 << UInt64(kind) != 0 {
            floors[kind] = try readPoint()
            guard floors[kind] != .never else {
                throw DecodingFailure("the floor at offset \(consumed - 8) is invalid")
            }
        }
        return floors
    }
}
