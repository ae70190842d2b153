/// Lets work into a stage that can hold only so much, and keeps the rest waiting in one line for each rule (design,
/// "Overload").
///
/// The lines take turns. So a flood lengthens only its own line, and a rule with little traffic waits for one turn at
/// most. Work that has waited for half the timeout is refused, and nothing of it has begun. Refusing it late is on
/// purpose: callers that ask again at once could otherwise keep a node busy with refusals.
///
/// A failover must not look like overload. So the door refuses only at a moment when it also lets something in, and not
/// just after the stage has stood still. Only work that has waited for the whole timeout leaves in any case.
///
/// The user chooses the unit of all weights, such as calls or bytes.
package struct Door<Item> {
    /// What the door says of an item that has waited.
    package enum Fate: Equatable, Sendable {
        case enters
        /// It has waited too long, although the stage works.
        case isRefused
        /// It has waited for the whole timeout, perhaps because the stage has stood still.
        case hasTimedOut
    }

    package typealias Leaving = (item: Item, rule: UInt64, fate: Fate)

    private struct Line {
        var waiting: ArraySlice<(item: Item, weight: Int, since: ClockTime)> = []
        var weight: Int = 0
        /// What it may still send in this turn. A large item leaves it in debt for several turns.
        var credit: Int = 0
    }

    /// In nanoseconds.
    private let timeout: Int64
    private let capacity: Int
    private var window: DoorWindow
    /// What may enter before the next ``open(backlog:now:)``. The last item may have overdrawn it.
    package private(set) var room: Int
    private var lines: [UInt64: Line] = [:]
    /// The rules of ``lines``, in the order of their turns.
    private var turns: ArraySlice<UInt64> = []
    /// The weight of all lines.
    package private(set) var waitingWeight: Int = 0
    private var overdrafts: Overdrafts
    /// When a line last moved, or the first one formed.
    private var movedAt: ClockTime = .distantPast
    private var refusesAfter: ClockTime = .distantPast

    /// `window` is what the stage usually holds, and `capacity` what may wait.
    package init(window: Int, capacity: Int, timeout: Int64) {
        (self.timeout, self.capacity, room) = (timeout, capacity, window)
        self.window = DoorWindow(usual: window, timeout: timeout)
        overdrafts = Overdrafts(each: window / 32, total: window / 2, period: timeout / 4)
    }

    package var isClear: Bool { turns.isEmpty }

    /// What a line may send in one turn. Larger items make turns less fair.
    package var turnWeight: Int { overdrafts.each }

    // MARK: Arriving

    /// Notes work that has entered although nobody has asked for its rule, because it fits or must always pass.
    package mutating func enter(_ weight: Int) {
        room -= weight
        window.count(weight)
    }

    /// Lets work in if it need not wait. Returns whether it has.
    package mutating func admit(_ weight: Int, of rule: UInt64, now: ClockTime) -> Bool {
        guard isClear && room > 0 || lines[rule] == nil && overdrafts.take(weight, for: rule, now: now) else {
            return false
        }
        if !isClear { window.noteQuietRule(now: now) }
        enter(weight)
        return true
    }

    /// Puts work into its rule's line. Returns false if that is full.
    package mutating func wait(_ item: Item, weight: Int, of rule: UInt64, now: ClockTime) -> Bool {
        // Beyond the capacity, the lines that are shorter than the average have as much room again.
        let isShort: Bool = lines[rule]?.weight ?? 0 < capacity / (lines.count + 1)
        guard waitingWeight < (isShort ? 2 * capacity : capacity) else { return false }
        if isClear {
            if movedAt + timeout < now { window.reset(now: now) }
            movedAt = now
        }
        if lines[rule] == nil {
            lines[rule] = Line(credit: turnWeight)
            turns.append(rule)
        }
        lines[rule]!.waiting.append((item, weight, now))
        lines[rule]!.weight += weight
        waitingWeight += weight
        return true
    }

    // MARK: Leaving

    /// Says what the stage holds now. Nothing enters yet.
    package mutating func follow(backlog: Int) { room = window.size - backlog }

    /// Returns the items that leave their lines, given what the stage holds now.
    package mutating func open(backlog: Int, now: ClockTime) -> [Leaving] {
        follow(backlog: backlog)
        guard !isClear else { return [] }
        var leaving: [Leaving] = []
        remove(before: now + -timeout, as: .hasTimedOut, into: &leaving)
        guard room > 0, !isClear else { return leaving }
        if now - movedAt > timeout / 4 { refusesAfter = now + timeout / 2 }
        movedAt = now
        if now > refusesAfter { remove(before: now + -timeout / 2, as: .isRefused, into: &leaving) }
        window.adapt(now: now)
        follow(backlog: backlog)
        while room > 0, let rule = turns.popFirst() { takeTurn(of: rule, into: &leaving) }
        return leaving
    }

    private mutating func takeTurn(of rule: UInt64, into leaving: inout [Leaving]) {
        var line: Line = lines.removeValue(forKey: rule)!
        while line.credit > 0, let (item, weight, _) = line.waiting.popFirst() {
            leaving.append((item, rule, .enters))
            line.credit -= weight
            line.weight -= weight
            waitingWeight -= weight
            enter(weight)
        }
        guard !line.waiting.isEmpty else { return }
        line.credit += turnWeight
        lines[rule] = line
        turns.append(rule)
    }

    private mutating func remove(before time: ClockTime, as fate: Fate, into leaving: inout [Leaving]) {
        for rule in turns where lines[rule]!.waiting.first!.since < time {
            var line: Line = lines.removeValue(forKey: rule)!
            while let (item, weight, since) = line.waiting.first, since < time {
                line.waiting.removeFirst()
                leaving.append((item, rule, fate))
                line.weight -= weight
                waitingWeight -= weight
            }
            if !line.waiting.isEmpty { lines[rule] = line }
        }
        if turns.count > lines.count { turns.removeAll { [lines] in lines[$0] == nil } }
    }
}
