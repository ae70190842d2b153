/// What one key has of its own. Its ``quotas`` end with its stored plan, and the rest holds under any plan.
public struct KeyTerms: Hashable, Sendable {
    /// The day on which its months begin.
    public var startDay: Int?
    /// The month in which its years begin. Only with that does ``startDay`` count for years too.
    public var startMonth: Int?
    public var timeZone: TimeZoneRules?
    /// Its quotas in place of all of its plan's. Only their tokens and the kinds of their periods count.
    public var quotas: [Quota] = []
    /// Tokens that are spent once the quota with the longest period is used up. They outlive windows, plans and resets.
    public var credits: Int64 = 0
    /// The most ``Overage`` that it wants in a window. It only lowers that of its plan.
    public var cap: Int64?

    public init() {}

    /// A period of the key's rule in the key's own calendar.
    package func adjusted(_ period: Period) -> Period {
        guard case .calendar(let unit, let zone, let day, let month) = period else { return period }
        let ownMonth: Int? = unit == .year ? startMonth : nil
        return .calendar(
            unit, zone: timeZone ?? zone, startDay: unit == .month || ownMonth != nil ? startDay ?? day : day,
            startMonth: ownMonth ?? month)
    }
}
