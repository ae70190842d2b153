import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

/// The turns that waiting requests have got in one tenure. A turn's time never changes.
///
/// If the caller of a key's last turn leaves, the tokens go back to the bucket. If a later turn waits, the abandoned
/// turn is *dead* instead: its tokens stay used, and the next request that may wait can get it.
///
/// Without dead turns, callers that hang up and retry would starve their key. Later turns do not move up, and a dead
/// turn is not split among several requests, because each waiting caller would have to be told, at whichever node it
/// waits.
struct Turns {
    /// Each key's turns, in ascending order.
    private var lists: [BucketID: [Handover.Turn]] = [:]
    private var count: Int = 0
    /// Until this axis time, there may be waiting turns that ``lists`` lacks.
    var incompleteUntil: AxisTime = .never

    /// The maximum number of turns in a range. Further turns are not recorded, and stay used if they are given up.
    private static let maximumCount: Int = Handover.maximumReservations

    var isEmpty: Bool { count == 0 }
    /// Short waits may fill only half of the table. The rest is for long waits, which callers may give up.
    var hasRoomForShortWait: Bool { count < Turns.maximumCount / 2 }

    subscript(key: BucketID) -> [Handover.Turn] { count == 0 ? [] : lists[key] ?? [] }

    /// Whether a known turn of the key has yet to come.
    func areWaiting(at key: BucketID, axis: AxisTime) -> Bool { self[key].last { $0.waits(at: axis) } != nil }

    /// How much of a key's time from `axis` on is in the places of waiting turns.
    func waitingTime(of key: BucketID, axis: AxisTime) -> Int64 {
        self[key].reduce(0) { $0 + ($1.waits(at: axis) ? $1.end - max($1.start, axis) : 0) }
    }

    /// Gives a key's waiting turns places under another rate, from `start` on. No turn's tokens lie before it is due,
    /// so its place may begin with a gap. Unknown turns leave their tokens in the key's usage, and become only a gap.
    ///
    /// They get the longest lag, since a turn that one rate has given may be too early for a request under another.
    static func convert(_ turns: [Handover.Turn], from old: LimitTag, to new: LimitTag, start: AxisTime, axis: AxisTime)
        -> [Handover.Turn]
    {
        let latest: AxisTime = max(start, axis + Limit.maximumTolerance)
        var end: AxisTime = start
        return turns.filter { $0.due > axis }.map { (waiting: Handover.Turn) -> Handover.Turn in
            var turn: Handover.Turn = waiting
            (turn.start, turn.end) = (end, min(max(end, turn.due) + old.convert(waiting.time, to: new), latest))
            (turn.id, turn.lag) = (turn.id == Handover.Turn.unknown ? 0 : turn.id, AxisLag.longest)
            end = turn.end
            return turn
        }
    }

    mutating func add(_ turn: Handover.Turn) {
        guard count < Turns.maximumCount else {
            incompleteUntil = max(incompleteUntil, turn.due)
            return
        }
        let before: Int? = lists[turn.key]?.lastIndex { $0.start <= turn.start }
        lists[turn.key, default: []].insert(turn, at: before.map { $0 + 1 } ?? 0)
        count += 1
    }

    /// Gives up a turn. Returns the time of its tokens and the spans that are free now; nil if the turn is not known.
    /// The turn's span is freed with the dead turns right before it. While a later turn waits, nothing is freed.
    mutating func giveUp(_ id: UInt64, of key: BucketID, axis: AxisTime) -> (time: Int64, freed: [AxisSpan])? {
        guard let at = self[key].lastIndex(where: { $0.id == id && $0.hasName && $0.end > axis }) else { return nil }
        return update(key) { list in
            let time: Int64 = list[at].time
            guard !list[(at + 1)...].contains(where: { $0.waits(at: axis) }) else {
                list[at].id = Handover.Turn.dead
                return (list[at].due > axis ? time : 0, [])
            }
            var first: Int = at
            while first > 0, list[first - 1].isDead, list[first - 1].waits(at: axis) { first -= 1 }
            defer { list.removeSubrange(first...at) }
            return (time, list[first...at].reversed().map(\.place))
        }
    }

    /// The first dead turn that a request for `time` can have in a bucket of this `tolerance`.
    ///
    /// After a handover, later turns may come early by the axis lag. So the request and the lag together must fit the
    /// burst.
    func firstDead(of key: BucketID, for time: Int64, tolerance: Int64, axis: AxisTime) -> Handover.Turn? {
        self[key].first { (turn: Handover.Turn) -> Bool in
            guard turn.isDead, turn.due > axis, turn.due + tolerance == turn.end else { return false }
            return time <= turn.place.length && turn.lag <= tolerance - time
        }
    }

    mutating func revive(_ dead: Handover.Turn, as id: UInt64) {
        update(dead.key) { $0[$0.firstIndex(of: dead)!].id = id }
    }

    /// Replaces a key's turns, even in a full table: the gaps of those that it left out would count as tokens.
    mutating func replace(of key: BucketID, with turns: [Handover.Turn]) { update(key) { $0 = turns } }

    mutating func take(of key: BucketID, where isTaken: (Handover.Turn) -> Bool) -> [Handover.Turn] {
        update(key) { list in
            defer { list.removeAll(where: isTaken) }
            return list.filter(isTaken)
        }
    }

    /// Removes and returns the turns that are due. An inherited turn stays until the axis has passed its span, since
    /// its refund may come late from a node that was down.
    mutating func takePassed(at axis: AxisTime) -> [Handover.Turn] {
        lists.keys.sorted().flatMap { take(of: $0) { ($0.lag > 0 ? $0.end : $0.due) <= axis } }
    }

    /// The turns of `keys` for a release, and until when omitted turns may wait. If the list may be incomplete, its
    /// turns get the longest lag, since unknown turns may wait behind them.
    func handover(of keys: [BucketID], limit: Int, axis: AxisTime) -> ([Handover.Turn], AxisTime) {
        var all: [Handover.Turn] = keys.flatMap { self[$0] }
        let named: Set<BucketID> = Set(keys)
        let others: [Handover.Turn] = all.dropFirst(limit) + lists.flatMap { named.contains($0.key) ? [] : $0.value }
        for i in all.indices where all.count > limit || axis < incompleteUntil { all[i].lag = AxisLag.longest }
        return (Array(all.prefix(limit)), others.reduce(incompleteUntil) { max($0, $1.due) })
    }

    private mutating func update<Result>(_ key: BucketID, _ body: (inout [Handover.Turn]) -> Result) -> Result {
        var list: [Handover.Turn] = lists.removeValue(forKey: key) ?? []
        count -= list.count
        defer { (lists[key], count) = (list.isEmpty ? nil : list, count + list.count) }
        return body(&list)
    }
}

extension Handover.Turn {
    /// The id of a key's usage from before a crash, if any part of that may be turns.
    static let unknown: UInt64 = .max
    fileprivate static let dead: UInt64 = .max - 1

    /// Whether it can be given up.
    var hasName: Bool { id != 0 && id < Self.dead }
    fileprivate var isDead: Bool { id == Self.dead }
    var place: AxisSpan { AxisSpan(start: start, end: end) }
    /// The virtual time of its tokens; 0 if it stands for turns that are not known.
    var time: Int64 { id == Self.unknown ? 0 : end - max(start, due) }

    fileprivate func waits(at axis: AxisTime) -> Bool { due > axis && id != Self.unknown }
}
