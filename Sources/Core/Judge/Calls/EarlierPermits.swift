import MillraceLimiterCore

/// The required permits that one key has had so far in a refused call. The key's next permit is judged on top of them.
///
/// They are kept as sums, so that a call's work grows only with the number of its permits.
struct EarlierPermits {
    /// How it finds out whether a permit fits on top of the earlier ones.
    private enum Test {
        /// By the quotas alone, which are charged the earlier permits. Those may have paid credits under other plans.
        case quotas
        /// By all limits but the key's block. Only for ``Semantics/sumsAfterRefusal``.
        case withoutBlock
        /// By what the permits have found when the call was tried. Only for ``Semantics/sumsAfterRefusal``.
        case asTried
    }

    private let test: Test
    /// The key before the call.
    private let account: Account
    /// The key without its block, after these permits; nil once one of them has failed the test.
    private var tested: Account?
    /// The tokens that they ask of quotas, and of the rate.
    private var ofQuotas: Int64 = 0
    private var ofRate: Int64 = 0

    init(of account: Account, _ semantics: Semantics) {
        let formerTest: Test = account.block == nil || semantics.sumsAcrossPlans ? .asTried : .withoutBlock
        test = semantics.sumsAfterRefusal ? formerTest : .quotas
        (self.account, tested) = (account, account)
        tested?.block = nil
        if test == .quotas { tested?.setting.outlivesErasure = false }
    }

    /// The ruling on the key's next permit together with these.
    func sum(with permit: Permit, tried: Ruling, by examiner: Examiner) -> Ruling {
        let fits: Bool = admission(of: form(of: permit), tried: tried, by: examiner) != nil
        var (sum, ruling): (Permit, Ruling) = (permit, Ruling())
        if !fits, ofQuotas > 0 { sum.request.cost = min(sum.request.cost + ofQuotas, Quota.maximumTokens) }
        sum.request.want = 0
        let ahead: Int64 = test == .quotas || !fits ? ofRate : 0
        examiner.examine(sum, of: account, rateCost: (permit.request.cost, ahead), into: &ruling)
        ruling.answer.earlier = sum.request.cost - permit.request.cost
        return ruling
    }

    /// Adds a permit, if its call requires it.
    mutating func add(_ permit: Permit, tried: Ruling, by examiner: Examiner) {
        guard permit.request.terms?.need == .required else { return }
        if !tried.answer.windows.isEmpty { ofQuotas = min(ofQuotas + permit.request.cost, Quota.maximumTokens) }
        if tried.answer.rate != nil { ofRate = min(ofRate + permit.request.cost, Quota.maximumTokens) }
        var earlier: Permit = form(of: permit)
        if test == .quotas { earlier.request.purpose = .charge }
        guard let ruling = admission(of: earlier, tried: tried, by: examiner) else {
            tested = nil
            return
        }
        if test != .asTried { examiner.enter(ruling, about: earlier, in: &tested!) }
    }

    /// A permit as the test sees it.
    private func form(of permit: Permit) -> Permit {
        var form: Permit = permit
        if test == .quotas { (form.request.terms, form.request.want) = (nil, 0) }
        return form
    }

    /// The ruling with which a permit passes the test; nil if it fails, or if an earlier one has.
    private func admission(of permit: Permit, tried: Ruling, by examiner: Examiner) -> Ruling? {
        guard let tested else { return nil }
        var ruling: Ruling = test == .asTried ? tried : Ruling()
        if test != .asTried { examiner.examine(permit, of: tested, into: &ruling) }
        return ruling.answer.admitted > 0 ? ruling : nil
    }
}
