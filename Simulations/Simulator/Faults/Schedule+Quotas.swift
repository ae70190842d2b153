extension Schedule {
    /// 1 February 2027 in UTC, in nanoseconds since 1970. A minute and a day begin then.
    private static let midnight: Int64 = 1_801_440_000_000_000_000

    /// Adds keys with quotas, and wall clocks that differ and jump. It draws from streams of its own.
    package mutating func addQuotas() {
        // A log that crawls has no room for an entry for each quiet request.
        guard !conditions.hasQuotas, !conditions.crawls else { return }
        var draws = Draws(seed: seed ^ 0x0007_A5ED)
        (conditions.hasQuotas, conditions.hasJournal) = (true, draws.chance(permille: 700, .journal))
        conditions.wallStart =
            Schedule.midnight - draws.within(Tariff.second...max(Tariff.second, faultTime), .wallClocks)
        conditions.wallSkew = [0, 0, Tariff.second, conditions.wallSkew][draws.below(4, .wallClocks)]
        // The audit of buckets expects that wall clocks measure outages.
        guard profile != Profile.calm.rawValue, !conditions.isAudited else { return }
        conditions.leapingWallClocks = []
        for _ in 0...draws.below(3, .wallClocks) { addWallJump(&draws) }
    }

    /// Whether wall clocks jump by more than outages allow for.
    package var hasWallJumps: Bool { faults.contains { $0.kind == .wallJump || $0.kind == .wallJumpOfMajority } }

    private mutating func addWallJump(_ draws: inout Draws) {
        func chance(_ permille: Int) -> Bool { draws.chance(permille: permille, .wallClocks) }
        let longest = [3 * Tariff.second, 3 * Tariff.second, 2 * Tariff.day, 5 * 365 * Tariff.day]
        let amount = draws.within(Tariff.second / 10...longest[draws.below(longest.count, .wallClocks)], .wallClocks)
        let jump = Fault(
            at: draws.within(0...max(0, faultTime - Tariff.second), .wallClocks),
            kind: chance(500) ? .wallJump : .wallJumpOfMajority,
            target: chance(400) ? .leader : .node(draws.below(nodes, .wallClocks)),
            duration: chance(500) ? 0 : draws.within(1...Tariff.second, .wallClocks),
            amount: chance(650) ? amount : -amount)
        faults.append(jump)
        // A driver takes a jump as a sign that its other clock has stopped. A clock that is slewed gives no such sign.
        if chance(300) { faults.append(Fault(at: jump.at, kind: .distrust, target: jump.target)) }
    }
}
