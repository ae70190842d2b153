import MillraceLimiterCore

/// The demand of accounts that were open a moment ago. Each has one place, which the next account may take.
struct RecentDemand {
    private var places: [(id: BucketID, demand: AccountDemand)?] = []

    private static let count: Int = 8_192

    mutating func demand(of id: BucketID, now: ClockTime) -> AccountDemand {
        if places.isEmpty { places = Array(repeating: nil, count: RecentDemand.count) }
        return places[RecentDemand.place(of: id)].flatMap { $0.id == id ? $0.demand : nil } ?? AccountDemand(now: now)
    }

    mutating func keep(_ demand: AccountDemand, of id: BucketID) { places[RecentDemand.place(of: id)] = (id, demand) }

    mutating func noteAdmitted(_ tokens: Int64, of id: BucketID, now: ClockTime) {
        guard places[RecentDemand.place(of: id)]?.id == id else { return }
        places[RecentDemand.place(of: id)]!.demand.add(requests: 0, tokens: tokens, now: now)
    }

    private static func place(of id: BucketID) -> Int { Int(truncatingIfNeeded: id.high) & (count - 1) }
}
