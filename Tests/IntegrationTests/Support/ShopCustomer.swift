/// A shop's own count for one customer. Dates are days of 2027, such as `02-20`.
struct ShopCustomer {
    /// What one plan has counted in one billing period.
    struct Invoice: Equatable {
        var end: String
        var plan: String
        var used: Int = 0
        var fromCredits: Int = 0
        var overage: Int = 0
    }

    /// Tokens that are held for work in progress.
    struct Stream {
        var period: Int
        var plan: String
        var held: Int
    }

    /// `staff` has no quota.
    static let quotas: [String: Int] = ["free": 100, "trial": 300, "pro": 1_000, "metered": 200]
    static let overages: [String: Int] = ["metered": 300]

    let name: String
    /// What its calls cost, more or less.
    let appetite: Int
    var credits: Int = 0
    var cap: Int?
    /// The plan that follows, and its first day.
    var next: (plan: String, from: String)?
    var isSilent: Bool = false
    private(set) var usedByDay: [String: Int] = [:]
    /// The end of the period and the percentage of each mail that it must get.
    private(set) var mails: [String] = []
    /// The last period is open, and its last invoice is that of the present plan.
    private var periods: [[Invoice]]
    private var stream: Stream?
    private var mailedPercents: Set<Int> = []
    /// The highest cap that it has had a mail for, by the end of the period.
    private var mailedCaps: [String: Int] = [:]

    init(_ name: String, plan: String, appetite: Int) {
        (self.name, self.appetite, periods) = (name, appetite, [[Invoice(end: "02-01", plan: plan)]])
    }

    var invoices: [Invoice] { periods.joined().filter { $0.used > 0 } }

    private var period: [Invoice] {
        get { periods.last! }
        set { periods[periods.count - 1] = newValue }
    }

    private var open: Invoice {
        get { period.last! }
        set { period[period.count - 1] = newValue }
    }

    private var quota: Int? { Self.quotas[open.plan] }

    /// What quotas have paid for in the open period, under any plan.
    private var included: Int {
        period.filter { Self.quotas[$0.plan] != nil }.reduce(0) { $0 + $1.used - $1.fromCredits - $1.overage }
    }

    func mayUse(_ cost: Int) -> Bool {
        guard let quota else { return true }
        let allowed: Int = min(Self.overages[open.plan] ?? 0, cap ?? .max)
        let overage: Int = period.reduce(0) { $0 + $1.overage }
        return cost <= max(0, quota - included) + credits + max(0, allowed - overage)
    }

    mutating func use(_ cost: Int, on day: String) {
        take(cost, on: day)
        noteMails()
    }

    mutating func refund(_ cost: Int, on day: String) {
        giveBack(cost, to: open.plan, in: periods.count - 1, on: day)
    }

    mutating func openStream(holding tokens: Int, on day: String) {
        take(tokens, on: day)
        stream = Stream(period: periods.count - 1, plan: open.plan, held: tokens)
    }

    /// A stream is billed in the period and under the plan in which it has begun.
    mutating func closeStream(using tokens: Int, on day: String) {
        guard let ended = stream.take() else { return }
        giveBack(ended.held - tokens, to: ended.plan, in: ended.period, on: day)
        noteMails()
    }

    /// The first refusal that no open stream has caused takes the place of the mail for 100 %. Under a plan with
    /// overage, it also has a mail for the cap.
    mutating func refuse(_ cost: Int, on day: String) {
        var idle: ShopCustomer = self
        idle.closeStream(using: 0, on: day)
        guard !idle.mayUse(cost) else { return }
        if mailedPercents.insert(100).inserted { mails.append("\(open.end) refused") }
        guard let most = Self.overages[open.plan].map({ min($0, cap ?? .max) }), most > mailedCaps[open.end] ?? -1
        else { return }
        mailedCaps[open.end] = most
        mails.append("\(open.end) cap \(most)")
    }

    /// The period goes on, and the plan gets its own invoice in it.
    mutating func change(to plan: String, on day: String) {
        var invoice: Invoice = period.first { $0.plan == plan } ?? Invoice(end: "", plan: plan)
        invoice.end = open.end
        open.end = day
        period = period.filter { $0.plan != plan } + [invoice]
        mailedPercents = mailedPercents.filter { hasReached($0) }
        noteMails()
    }

    /// Ends the open period on this day, and begins one with a whole quota. By default, it has the old one's end.
    mutating func restart(on day: String, under plan: String? = nil, until end: String? = nil) {
        let first = Invoice(end: end ?? open.end, plan: plan ?? open.plan)
        open.end = day
        (periods, mailedPercents) = (periods + [[first]], [])
    }

    /// Begins the periods that have begun by this day.
    mutating func wake(on day: String) {
        while case let end = min(open.end, next?.from ?? open.end), end <= day {
            let plan: String? = next?.from == end ? next.take()?.plan : nil
            let nextMonth: String = "0\(Int(end.prefix(2))! + 1)" + end.dropFirst(2)
            restart(on: end, under: plan, until: end == open.end ? nextMonth : nil)
        }
    }

    /// The quota pays first, then the credits, and the rest is overage.
    private mutating func take(_ cost: Int, on day: String) {
        let beyond: Int = quota.map { max(0, cost - max(0, $0 - included)) } ?? 0
        let paid: Int = min(beyond, credits)
        open.used += cost
        open.fromCredits += paid
        open.overage += beyond - paid
        credits -= paid
        usedByDay[day, default: 0] += cost
    }

    /// The dearest tokens come back first.
    private mutating func giveBack(_ tokens: Int, to plan: String, in number: Int, on day: String) {
        let i: Int = periods[number].firstIndex { $0.plan == plan }!
        let overage: Int = min(tokens, periods[number][i].overage)
        let paid: Int = min(tokens - overage, periods[number][i].fromCredits)
        periods[number][i].used -= tokens
        periods[number][i].overage -= overage
        periods[number][i].fromCredits -= paid
        credits += paid
        usedByDay[day]! -= tokens
    }

    /// Held tokens, the overage of earlier plans, and what `staff` has used are in no share.
    private func hasReached(_ percent: Int) -> Bool {
        guard let quota else { return false }
        let held: Int = stream.map { $0.period == periods.count - 1 ? $0.held : 0 } ?? 0
        let spent: Int = included + period.reduce(0) { $0 + $1.fromCredits } + open.overage - held
        return 100 * spent >= percent * quota
    }

    private mutating func noteMails() {
        for percent in [80, 100, 150] where hasReached(percent) && !mailedPercents.contains(percent) {
            mailedPercents.insert(percent)
            mails.append("\(open.end) \(percent)")
        }
    }
}
