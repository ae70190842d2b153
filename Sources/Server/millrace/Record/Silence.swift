/// The longest time in which a recording heard nothing from a node. Times are nanoseconds since the start.
struct Silence: Sendable {
    private var lastHeard: Int64 = 0
    private var longest: Range<Int64> = 0..<0

    mutating func hear(at time: Int64) {
        longest = longest(until: time)
        lastHeard = max(lastHeard, time)
    }

    func longest(until end: Int64) -> Range<Int64> {
        end - lastHeard > longest.upperBound - longest.lowerBound ? lastHeard..<end : longest
    }
}
