package import MillraceLimiterCore

/// When an embedded client renews its reservations. Nobody waits for a renewal: if one is lost, the next follows.
package struct RenewalPlan: Sendable {
    /// Names a handle of a reservation. The repeats of one call get a handle each.
    package struct Ticket: Sendable {
        fileprivate let number: UInt64
    }

    private struct Entry {
        let reservation: UInt64
        let interval: Int64
        let end: ClockTime
    }

    private var entries: [UInt64: Entry] = [:]
    private var times = Deadlines()
    private var lastNumber: UInt64 = 0

    /// How many renewals fit into a reservation's first life. All but one may be lost.
    private static let renewalsPerLife: Int64 = 6
    /// The maximum number at a time, so that those after a pause of the process leave room for its calls.
    private static let maximumDue: Int = 256

    package init() {}

    /// Takes a reservation that was just made for `life` nanoseconds.
    package mutating func add(_ reservation: UInt64, life: Int64, now: ClockTime) -> Ticket {
        let entry = Entry(
            reservation: reservation, interval: life / Self.renewalsPerLife, end: now + JointCall.maximumLife)
        lastNumber += 1
        entries[lastNumber] = entry
        times.insert(lastNumber, at: now + entry.interval)
        return Ticket(number: lastNumber)
    }

    package mutating func remove(_ ticket: Ticket) { entries[ticket.number] = nil }

    /// The reservations to renew now.
    package mutating func takeDue(now: ClockTime) -> [UInt64] {
        var due: [UInt64] = []
        while due.count < Self.maximumDue, let number = times.takeDue(at: now) {
            guard let entry = entries[number], now < entry.end else {
                entries[number] = nil
                continue
            }
            due.append(entry.reservation)
            times.insert(number, at: now + entry.interval)
        }
        return due
    }
}
