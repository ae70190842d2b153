import MillraceBasics
package import MillraceLimiterCore

/// The tokens and the credits that open reservations hold of a window.
package typealias Held = (tokens: Int64, credits: Int64)

/// All that a key has in one period: its counter, and what belongs to that.
package struct Tally: Sendable {
    /// The parts that are stored apart from each other.
    package enum Part: UInt8, CaseIterable, Sendable { case counter, ownBill, sharedBill, slide, told }

    /// The highest share that a window has had a notice for.
    package struct Told: Sendable {
        package let percent: Int
        /// The window's limit then. A larger one arms the shares again that lie ahead. See ``Tally/toldLimit``.
        package var limit: Int64
        package var end: Int64
        /// Whether the window keeps its dates when an operator sets the clock.
        package let isFixed: Bool
        /// Whether it has had its notice of a refusal.
        package let wasRefused: Bool
        /// The highest cap that it has had a notice for.
        package var cap: Int64?

        package init(percent: Int, limit: Int64, end: Int64, isFixed: Bool, wasRefused: Bool) {
            (self.percent, self.limit, self.end) = (percent, limit, end)
            (self.isFixed, self.wasRefused) = (isFixed, wasRefused)
        }

        package func moved(by step: Int64) -> Told {
            var new: Told = self
            if !isFixed { new.end = end.moved(by: step) }
            return new
        }
    }

    /// A set of parts.
    package struct Changes: Sendable {
        fileprivate var bits: UInt8 = 0

        package func forEachPart(_ body: (Part) -> Void) {
            var rest: UInt8 = bits
            while let part = Part(rawValue: UInt8(rest.trailingZeroBitCount)) {
                body(part)
                rest &= rest - 1
            }
        }

        fileprivate mutating func insert(_ part: Part) { bits |= 1 << part.rawValue }
    }

    package let id: BucketID
    package var counter: Counter? { didSet { changes.insert(.counter) } }
    package var ownBill: Bill? { didSet { changes.insert(.ownBill) } }
    /// The bill at the counter's ``Counter/sharedBill``. It counts only without one of its own.
    package var sharedBill: Bill? { didSet { changes.insert(.sharedBill) } }
    package var slide: Slide? { didSet { changes.insert(.slide) } }
    package var told: Told? { didSet { changes.insert(.told) } }
    /// See ``Account/noteHolds(at:credits:_:)``.
    var held: Held = (0, 0)
    /// The same for the window that has ended last.
    var heldBefore: Held = (0, 0)
    package private(set) var changes = Changes()
    private let inPlace = InPlace()

    package init(id: BucketID, counter: Counter?, ownBill: Bill?, sharedBill: Bill?, slide: Slide?, told: Told?) {
        self.id = id
        self.counter = counter
        self.ownBill = ownBill
        self.sharedBill = sharedBill
        self.slide = slide
        self.told = told
    }

    /// The window that the present time lies in.
    func window(_ terms: CounterTerms, at now: Moment) -> Window {
        let stored: Counter? = counter.map { $0.era == now.steps.era ? $0 : datedAgain($0, by: terms, now.steps) }
        var (current, isOpen) = terms.current(stored, at: now.time, keepsEnds: !now.semantics.movesWindowEnds)
        current.era = now.steps.era
        var window = Window(terms: terms, stored: stored, counter: current, isOpen: isOpen, held: held.tokens)
        if case .sliding(let length)? = terms.period {
            var usage: SlidingUsage = (isOpen ? slide?.usage : nil) ?? SlidingUsage()
            usage.expire(at: now.time)
            (window.slide, window.isOpen) = (Window.Sliding(usage: usage, length: length), usage.lastEnd != nil)
            (window.counter.used, window.counter.previousUsed) = (usage.used, 0)
            window.counter.end = min(usage.lastEnd ?? terms.end(ofWindowAt: now.time), current.end)
        } else if terms.credits != nil, isOpen {
            window.fromCredits = bill(of: current)?.current.fromCredits ?? 0
        }
        return window
    }

    /// The limit of the last notice. Earlier formats have noted 0 instead, and then the window's bill has it.
    var toldLimit: Int64 {
        if let told, told.limit > 0 { return told.limit }
        return max(1, counter.flatMap(bill)?.current.limit ?? 0)
    }

    /// When the window has begun that has ended last; nil if it has no usage.
    func startOfEnded(before window: Window, at now: Moment) -> Int64? {
        guard let stored = window.stored else { return nil }
        if now.time >= stored.end { return stored.start }
        return stored.previousUsed > 0 ? bill(of: stored)?.previous.start : nil
    }

    // MARK: Bills

    package func bill(of counter: Counter) -> Bill? {
        (ownBill ?? (counter.stamp > 1 ? sharedBill : nil))?.joined(ifEnding: counter.end)
    }

    /// The bill of a stored counter as it was last written. A counter from before keys had bills gets its dates from
    /// its period.
    func recordedBill(of counter: Counter, _ terms: CounterTerms) -> Bill {
        if let known = bill(of: counter), known.current.end == counter.end { return known }
        let current: Bill.Window = terms.billed(counter, end: counter.end)
        return Bill(
            current: current, previous: terms.billed(unusedUntil: current.start), keptUntil: counter.keptUntil,
            isFixed: terms.isFixed)
    }

    /// An open window as it is stored, before any tokens that `window` has counted since.
    package func recorded(_ window: Window, per period: Period) -> KeptWindow {
        assert(window.terms.id == id, "the window is that of another counter")
        assert(window.terms.period?.counter == period.counter, "the window is that of another period")
        let counter: Counter = window.isOpen ? window.stored ?? window.counter : window.counter
        let billed: Bill.Window =
            window.isOpen && window.stored != nil
            ? recordedBill(of: counter, window.terms).current : window.terms.billed(counter, end: counter.end)
        return KeptWindow(counter: period.counter, used: counter.used, billed: billed)
    }

    /// Whether the bill of an open window has the key's present plan and limit.
    func hasPlanAndLimit(of window: Window) -> Bool {
        guard let billed = bill(of: window.stored ?? window.counter)?.current else { return true }
        return billed.plan == window.terms.plan && billed.limit == window.limit ?? -1
            && billed.isFree == window.terms.isFree
    }

    /// A window's bill under the key's present limits.
    package func bill(of window: Window, keptUntil: UInt32 = 0, at now: Moment) -> Bill {
        let (terms, time): (CounterTerms, Int64) = (window.terms, now.time)
        var current: Bill.Window = terms.billed(window.counter, end: window.counter.end)
        current.fromCredits = window.fromCredits
        var new = Bill(current: current, previous: current, keptUntil: keptUntil, isFixed: terms.isFixed)
        guard let stored = window.stored else { return new }
        let known: Bill? = bill(of: stored).flatMap { $0.current.end == stored.end ? $0 : nil }
        if time < stored.end {
            if let known, !stored.isReset { new.current.start = known.current.start }
            new.previous = known?.previous ?? terms.billed(unusedUntil: current.start)
            // A reset may have brought another calendar, but no two bills overlap.
            if stored.isReset, stored.previousUsed > 0 { new.current.start = max(current.start, new.previous.end) }
            // The window that a reset has ended may have become empty since.
            if stored.isReset, !now.semantics.resetsDropUsage, let known {
                new.current.start = max(new.current.start, min(known.current.start, time))
            }
        } else {
            new.previous = known?.current ?? terms.billed(stored, end: stored.end)
            if terms.isFixed, time < terms.end(ofWindowAfter: stored.end) { new.current.start = stored.end }
        }
        return new
    }

    /// The ended windows that are still in the stored counter, but no longer in `window`.
    package func windows(displacedBy window: Window, at now: Moment) -> [KeptWindow] {
        guard !now.semantics.keepsOneWindow, let stored = window.stored, now.time >= stored.end,
            !stored.limit.isOfCaller, let period = window.terms.period, !period.isSliding
        else { return [] }
        let lostUsed: Int64 = window.counter.previousUsed == 0 ? stored.used : 0
        guard stored.previousUsed > 0 || lostUsed > 0 else { return [] }
        let bill: Bill = recordedBill(of: stored, window.terms)
        return [(stored.previousUsed, bill.previous), (lostUsed, bill.current)].filter { $0.0 > 0 }.map {
            KeptWindow(counter: period.counter, used: $0, billed: $1)
        }
    }

    // MARK: Changes of all parts

    func erased() -> Tally {
        Tally(id: id, counter: nil, ownBill: nil, sharedBill: nil, slide: nil, told: nil).allChanged
    }

    /// The shared bill belongs to other keys, too.
    package var allChanged: Tally {
        var new: Tally = self
        for part in Part.allCases where part != .sharedBill { new.changes.insert(part) }
        return new
    }

    /// A counter after the steps of the clock that it has not seen. A window that opened too early joins the right one.
    func datedAgain(_ known: Counter, by terms: CounterTerms, _ all: ClockSteps) -> Counter {
        var counter: Counter = known
        counter.era = all.era
        counter.outdateBill()
        guard terms.isFixed else { return counter }
        let steps: ArraySlice<ClockStep> = all.since(known.era)
        var opened: Int64 = known.start
        for step in steps.reversed() {
            (opened, counter.end) = (opened.moved(by: -step.by), counter.end.moved(by: -step.by))
        }
        for step in steps {
            // The right window may have had another calendar, and grants.
            let right: Bill.Window? = previousWindow(of: counter).flatMap {
                $0.start <= step.to && step.to < $0.end ? $0 : nil
            }
            let end: Int64 = right?.end ?? terms.end(ofWindowAt: step.to)
            guard end <= opened else { continue }
            // What was counted in the window before must now come back to this one.
            let length: Int64 = terms.end(ofWindowAt: counter.end) - counter.end
            if counter.previousUsed > 0 {
                counter.start = counter.start.moved(by: min(0, counter.end - opened - 2 * length))
            }
            (counter.used, counter.previousUsed) = ((Amount(counter.used) + counter.previousUsed).value, 0)
            (opened, counter.end, counter.minutes, counter.isReset) = (step.to, end, 0, false)
            guard let right else { continue }
            counter.granted = min(Quota.maximumTokens, counter.granted + right.granted)
            terms.shorten(&counter, toBeginAt: right.start)
        }
        return counter
    }

    /// The window before a counter's, if the key has used it or got a grant for it.
    private func previousWindow(of counter: Counter) -> Bill.Window? {
        guard let bill = bill(of: counter), bill.current.end == counter.end, bill.previous.end < counter.end,
            counter.previousUsed > 0 || bill.previous.granted > 0
        else { return nil }
        return bill.previous
    }
}
