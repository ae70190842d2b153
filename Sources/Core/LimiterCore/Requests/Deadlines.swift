/// The numbers of waiting requests, by the time at which each request gives up.
///
/// This is a binary heap. After a failover, thousands of old requests get new tickets at once. In a sorted list, each
/// of them would have to pass all later ones.
@usableFromInline
package struct Deadlines: Sendable {
    private typealias Entry = (deadline: ClockTime, ticket: UInt64)
    private var heap: [Entry] = []

    @usableFromInline package init() {}

    @usableFromInline package var count: Int { heap.count }
    @usableFromInline package var earliest: ClockTime? { heap.first?.deadline }

    package mutating func removeAll() { heap.clear() }

    @usableFromInline package mutating func insert(_ ticket: UInt64, at deadline: ClockTime) {
        var place = heap.count
        heap.append((deadline, ticket))
        while place > 0, heap[place] < heap[(place - 1) / 2] {
            heap.swapAt(place, (place - 1) / 2)
            place = (place - 1) / 2
        }
    }

    /// Takes the ticket with the earliest deadline; nil if that is later than `now`. If two deadlines are equal, the
    /// older ticket comes first.
    @usableFromInline package mutating func takeDue(at now: ClockTime) -> UInt64? {
        guard let first = heap.first, first.deadline <= now else { return nil }
        heap.swapAt(0, heap.count - 1)
        heap.removeLast()
        var place = 0
        while true {
            let children = (2 * place + 1..<2 * place + 3).clamped(to: 0..<heap.count)
            guard let earliest = children.min(by: { heap[$0] < heap[$1] }), heap[earliest] < heap[place] else { break }
            heap.swapAt(place, earliest)
            place = earliest
        }
        return first.ticket
    }
}
