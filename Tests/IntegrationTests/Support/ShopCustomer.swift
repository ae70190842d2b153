/// A shop's own count for one customer. Dates are days of 2027, such as `02-20`.
struct ShopCustomer {
    /// One billing period.
    struct Invoice: Equatable {
        var end: String
        var plan: String
        var used: Int = 0
        var fromCredits: Int = 0
    }

    static let quotas: [String: Int] = ["free": 100, "trial": 300, "pro": 1_000]

    let name: String
    /// What its calls cost, more or less.
    let appetite: Int
    var credits: Int = 0
    /// The plan that follows, and its first day.
    var next: (plan: String, from: String)?
    var isSilent: Bool = false
    /// The last one is open.
    private(set) var invoices: [Invoice]
    private(set) var usedByDay: [String: Int] = [:]
    /// The end of the period and the percentage of each mail that it must get.
    private(set) var mails: [String] = []
    private var mailedPercent: Int = 0
    private var wasRefused: Bool = false

    init(_ name: String, plan: String, appetite: Int) {
        (self.name, self.appetite, invoices) = (name, appetite, [Invoice(end: "02-01", plan: plan)])
    }

    private var open: Invoice {
        get { invoices.last! }
        set { invoices[invoices.count - 1] = newValue }
    }

    private var quota: Int { ShopCustomer.quotas[open.plan]! }
    private var leftOfQuota: Int { max(0, quota - open.used + open.fromCredits) }

    func mayUse(_ cost: Int) -> Bool { cost <= leftOfQuota + credits }

    mutating func use(_ cost: Int, on day: String) {
        let paid: Int = max(0, cost - leftOfQuota)
        (open.used, open.fromCredits, credits) = (open.used + cost, open.fromCredits + paid, credits - paid)
        usedByDay[day, default: 0] += cost
        noteMails()
    }

    /// If some tokens are left, the first refusal's mail takes the place of that for 100 %.
    mutating func refuse() {
        if mailedPercent < 100, !wasRefused { mails.append("\(open.end) refused") }
        wasRefused = true
    }

    mutating func refund(_ cost: Int, on day: String) {
        let paid: Int = min(cost, open.fromCredits)
        (open.used, open.fromCredits, credits) = (open.used - cost, open.fromCredits - paid, credits + paid)
        usedByDay[day]! -= cost
    }

    /// Ends the open period today, and begins one under another plan.
    mutating func upgrade(to plan: String, on day: String) {
        open.end = day
        beginPeriod(under: plan)
    }

    /// A period is billed under the plan that the customer has just before its end.
    mutating func wake(on day: String) {
        while true {
            if let next, next.from <= day, next.from < open.end {
                (open.plan, self.next) = (next.plan, nil)
                noteMails()
            }
            guard open.end <= day else { return }
            beginPeriod(under: open.plan)
        }
    }

    private mutating func beginPeriod(under plan: String) {
        let end: String = "0\(Int(open.end.prefix(2))! + 1)" + open.end.dropFirst(2)
        (invoices, mailedPercent, wasRefused) = (invoices + [Invoice(end: end, plan: plan)], 0, false)
    }

    private mutating func noteMails() {
        for percent in [80, 100] where percent > mailedPercent && 100 * open.used >= percent * quota {
            if percent < 100 || !wasRefused { mails.append("\(open.end) \(percent)") }
            mailedPercent = percent
        }
    }
}
