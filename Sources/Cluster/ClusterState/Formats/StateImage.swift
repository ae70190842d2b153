import MillraceAccounts
public import MillraceBasics
import MillraceLimiterCore
import MillraceSlots

/// A copy of the whole state after one entry, for a snapshot.
///
/// The copy shares the pages of its tables with the state, so making it takes no time. Encoding it can take seconds,
/// and a node does that on another thread.
public struct StateImage: Sendable {
    struct Range: Sendable {
        var epoch: UInt64
        var owner: NodeProcessID?
        var floor: AxisTime
        var stamp: AxisTime
        var horizon: AxisTime
        var bounds: BoundTable.Image
        var release: RangeState.PartialRelease?
        var wideFloor: AxisTime
        var isLegacy: Bool
        var appliedBounds: UInt64
        var coveredEpoch: UInt64
        var axisLag: AxisLag?
        var estimates: [RangeState.Estimate]
        var queues: LoggedQueues
        var followed: LogIndex
    }

    /// The last entry that it includes.
    public internal(set) var applied: LogIndex
    var genesis: Genesis?
    var format: Format
    var members: ClusterMembers
    var rules: [VersionedRule]
    var deletedRules: DeletedRules
    var history: RuleHistory
    var domains: Domains
    var slots: SlotTable
    var accounts: AccountImage
    var ranges: [Range]
    var lastLegacyEntry: LogIndex
    var maximumKeys: Int
    var restores: Restores
    var watches: RiskWatches
    var moveOrigins: MoveOrigins

    /// The whole state as bytes. Equal states give equal bytes.
    ///
    /// Bounds that the axis has passed are included as long as they are in the tables. A node that started from a
    /// snapshot without them would have room where the others must forget, and would not raise the same floors.
    public consuming func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: ranges.reduce(1 << 16 + accounts.expectedBytes) { $0 + 29 * $1.bounds.count })
        writer.write(format.snapshotNumber)
        writer.write(each: members.all) { $0.write($1) }
        writer.write(applied)
        writer.write(genesis != nil)
        genesis?.encode(into: &writer)
        writer.write(each: rules) { $0.write(stored: $1) }
        writer.write(each: deletedRules.entries) { writer, entry in
            writer.write(stored: entry.rule)
            writer.write(entry.refilled.ns)
        }
        writer.write(history.forgotten)
        writer.write(each: history.entries) { writer, entry in
            writer.write(entry.version)
            writer.write(entry.name)
            writer.write(entry.origin)
            writer.write(entry.before != nil)
            if let rule = entry.before { writer.write(rule) }
        }
        // Each range gives up its pages when it is written. The node need not copy them any more.
        ranges.reverse()
        while let range = ranges.popLast() { write(range, to: &writer) }
        writer.write(lastLegacyEntry)
        writer.write(UInt32(maximumKeys))
        accounts.encode(into: &writer)
        writer.write(slots)
        restores.encode(into: &writer, format: format)
        writer.write(domains)
        watches.encode(into: &writer)
        moveOrigins.encode(into: &writer)
        return writer.bytes
    }

    private func write(_ range: Range, to writer: inout ByteWriter) {
        writer.write(range.epoch)
        writer.write(range.owner?.node.rawValue ?? 0)
        writer.write(range.owner?.incarnation ?? 0)
        writer.write(range.floor.ns)
        writer.write(range.stamp.ns)
        writer.write(range.horizon.ns)
        writer.write(floors: range.bounds.floors)
        writer.write(range.bounds.all())
        writer.write(range.release?.count ?? 0)
        writer.write(each: range.release?.received ?? []) { $0.write($1) }
        writer.write(range.release?.tats ?? [])
        writer.write(floors: range.release?.floors ?? [])
        writer.write(range.wideFloor.ns)
        writer.write(range.isLegacy)
        writer.write(range.appliedBounds)
        writer.write(range.coveredEpoch)
        writer.write(axisLag: range.axisLag)
        writer.write(each: range.estimates) { writer, estimate in
            writer.write(estimate.node.rawValue)
            writer.write(estimate.axis.ns)
        }
        writer.write(queues: range.queues.all)
        writer.write(range.followed)
    }
}
