package import MillraceBasics
package import MillraceClusterState
package import MillraceLimiterCore

// What a process knows of the axes, so that an outage can be measured (docs/internals/owners.md, "Outages").

extension Owner {
    /// A reading that each range's axis has certainly reached. Ranges without an anchor are left out.
    package func stamps(state: borrowing ReplicatedState, now: ClockTime) -> [Stamp] {
        RangeID.all.compactMap { range in
            guard anchors.epoch(of: range) != nil else { return nil }
            let axis: AxisTime = anchors.axis(of: range, stamp: state.stamp(of: range), at: now, drift: drift)
            // An epoch that has no cover yet may begin below our anchor.
            return Stamp(range: range, epoch: state[range].coveredEpoch, axis: axis)
        }
    }

    /// Grows whenever earlier ``stamps(state:now:)`` should be replaced.
    package var anchorChanges: UInt64 { anchors.changes }

    /// The nodes that should be asked for their ``readings(now:)``, perhaps including this one.
    package mutating func ownersToAsk(state: borrowing ReplicatedState, now: ClockTime) -> [NodeID] {
        var nodes: [NodeID] = []
        for range in RangeID.all {
            guard let node = state.owner(of: range)?.node, !nodes.contains(node) else { continue }
            if brackets.asks(about: range, epoch: state[range].coveredEpoch, now: now) { nodes.append(node) }
        }
        return nodes
    }

    /// What the axes of this process's covered tenures read. No later axis can be ahead of them.
    package func readings(now: ClockTime) -> [Stamp] {
        RangeMask(served).filter { tenures[$0].isCovered }
            .map { Stamp(range: $0, epoch: tenures[$0].epoch, axis: tenures[$0].axis(at: now)) }
            .filter(\.axis.isReading)
    }

    /// Tells all nodes how far the axis of a range has come, because one of them is about to continue it.
    mutating func tellAxis(of range: RangeID, state: borrowing ReplicatedState, now: ClockTime) {
        let reading = Stamp(range: range, epoch: tenures[range].epoch, axis: tenures[range].axis(at: now))
        guard tenures[range].isCovered, reading.axis.isReading else { return }
        anchors.told(reading, clock: now, drift: drift)
        for member in state.members.all where member.node != processID.node {
            outbox.append((member.node, .axes(incarnation: processID.incarnation, askedAt: Owner.unasked, [reading])))
        }
    }

    /// The `askedAt` of readings that an owner sends without being asked.
    package static let unasked = ClockTime(ns: .min)

    /// Takes an owner's readings. `askedAt` is when this process asked for them, or ``unasked``.
    package mutating func take(_ readings: [Stamp], askedAt: ClockTime, now: ClockTime) {
        guard askedAt == Owner.unasked else { return brackets.take(readings, askedAt: askedAt, now: now) }
        for reading in readings { anchors.told(reading, clock: now, drift: drift) }
    }
}
