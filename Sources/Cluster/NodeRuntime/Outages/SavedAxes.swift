import MillraceAccounts
public import MillraceBasics
import MillraceClusterState
public import MillraceLimiterCore

/// A machine's clocks at one moment.
public struct MachineTime: Equatable, Sendable {
    /// A number that changes whenever the machine starts; 0 if it is not known.
    public var boot: UInt64
    /// Comparable among all processes of one boot.
    public var clock: ClockTime
    /// Nanoseconds since 1970.
    public var wall: Int64

    public init(boot: UInt64, clock: ClockTime, wall: Int64) {
        self.boot = boot
        self.clock = clock
        self.wall = wall
    }
}

/// Which outages refill buckets.
public enum OutageRefill: String, CaseIterable, Sendable {
    /// After a reboot, this relies on the wall clocks of a majority.
    case always
    /// Only those during which the machine kept running.
    case sameBoot = "same-boot"
    case never
}

/// How far the axes had come at one moment, as a node keeps it for its next process
/// (docs/internals/owners.md, "Outages").
///
///     version   UInt8    1; 2 if it has leftovers; 3 if it also has the clock of rates
///     cluster   UInt64
///     boot      UInt64, clock Int64, wall Int64
///     stamps    as in an `outage` entry
///     leftovers a list of batches, each as in an `accounts` entry
///     refill    run UInt64, time Int64, whether that is certain
///     checksum  UInt32   of everything before it (CRC-32C)
public struct SavedAxes: Equatable, Sendable {
    var cluster: UInt64
    var time: MachineTime
    var stamps: [Stamp]
    /// See ``LeftoverBatches``.
    var leftovers: [AccountBatch] = []
    /// How far the log's clock of rates had come.
    var refill: RefillClock.Estimate?

    /// How far a wall clock may gain during an outage, in nanoseconds.
    public static let wallTolerance: Int64 = RefillClock.wallTolerance
    /// A longer outage counts as this long: ten years. An axis has room for 73.
    private static let maximumOutage: Int64 = 315_360_000_000_000_000

    /// The time that has passed at least, and whether no wall clock is needed to know that. Nil if none counts.
    func outage(until now: MachineTime, refills: OutageRefill) -> (time: Int64, isCertain: Bool)? {
        let isSameBoot = now.boot != 0 && now.boot == time.boot
        guard refills == .always || refills == .sameBoot && isSameBoot else { return nil }
        let byWall = Amount(now.wall) - time.wall
        // A clock may have jumped, or a container may see it with an offset. So even then, the wall clock has to agree.
        let passed = isSameBoot ? min(Amount(now.clock.ns) - time.clock.ns, byWall) : byWall - SavedAxes.wallTolerance
        return (min(max(0, passed.value), SavedAxes.maximumOutage), isSameBoot)
    }

    /// The bytes to store.
    public var encoded: [UInt8] {
        var writer = ByteWriter()
        writer.write(UInt8(refill != nil ? 3 : leftovers.isEmpty ? 1 : 2))
        writer.write(cluster)
        writer.write(time.boot)
        writer.write(time.clock.ns)
        writer.write(time.wall)
        writer.write(stamps)
        if !leftovers.isEmpty || refill != nil { writer.write(each: leftovers) { $0.write($1) } }
        if let refill { writer.write(refill) }
        writer.write(CRC32C.checksum(writer.bytes))
        return writer.bytes
    }
}

extension SavedAxes {
    /// Throws if the bytes are damaged.
    public init(decoding bytes: [UInt8]) throws(DecodingFailure) {
        var reader = ByteReader(bytes)
        let version: UInt8 = try reader.read()
        guard (1...3).contains(version) else {
            throw DecodingFailure("its format is not known to this version of Millrace")
        }
        cluster = try reader.read()
        time = MachineTime(boot: try reader.read(), clock: ClockTime(ns: try reader.read()), wall: try reader.read())
        stamps = try reader.readStamps()
        if version >= 2 {
            leftovers = try reader.readEach(bytesEach: 48) { (reader: inout ByteReader) throws(DecodingFailure) in
                try reader.readAccountBatch(endsEntry: false)
            }
        }
        if version == 3 { refill = try reader.readRefillEstimate() }
        guard try reader.read(UInt32.self) == CRC32C.checksum(Array(bytes.dropLast(4))) else {
            throw DecodingFailure("its checksum is wrong")
        }
        try reader.finish()
    }
}
