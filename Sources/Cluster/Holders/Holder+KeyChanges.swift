import MillraceBasics
package import MillraceLimiterCore

// When an operator resets or blocks a key, or changes its plan, the holder drops what it has cached of that key.

extension Holder {
    /// Drops the allowances and refusals that a committed request has made void.
    package mutating func forget(after request: KeyRequest, store: some AllowanceStore, now: ClockTime) {
        guard let directory, let place = directory.rules.place(ofRule: request.rule) else { return }
        let name: [UInt8] = Array(request.rule.utf8)
        let mayBeReplaced: Bool = directory.ruleIndex?.takesLimitsOfCallers(ruleNamed: request.rule) == true
        for item in request.items where item.action != .show {
            if hasAccountLoans, let account = directory.bucket(rule: name.span.bytes, key: item.key.span.bytes) {
                forgetLoan(of: account.id, store: store, now: now)
            }
            if case .plan = item.action {
                for rate in directory.rates(ofRule: place, key: item.key)
                where store.withTable(for: rate.id, { $0.contains(rate.id) }) {
                    loans.end(rate, key: item.key)
                }
            }
            let isBlock: Bool = if case .block(.some) = item.action { true } else { false }
            guard item.action.resetsRate || isBlock else { continue }
            if mayBeReplaced, let ruled = directory.bucket(rule: name.span.bytes, key: item.key.span.bytes) {
                for id in keys.bucketsOfCallers(item.key, ofRule: ruled.ruleHash, in: ruled.range) {
                    forget(id, isReset: !isBlock, store: store, now: now)
                }
            }
            // Under a rule with accounts, each request checks the block first, so the allowances can stay.
            if isBlock, directory.rules[place].rule.hasAccounts { continue }
            for rate in directory.rates(ofRule: place, key: item.key) {
                forget(rate.id, isReset: !isBlock, store: store, now: now)
            }
        }
    }

    /// Takes an erased key off the list of busy keys. Its rule may have been deleted.
    package mutating func forget(name key: [UInt8], ofRule rule: UInt64) {
        if let directory { keys.remove(key, ofRule: rule, hash: directory.hash) }
    }

    /// Drops what the holder knows of a key that its owner has reset, under every limit that callers have brought for
    /// it.
    mutating func forget(reset request: PendingRequest, store: some AllowanceStore, now: ClockTime) {
        // The log tells all nodes of the reset of a rule's key.
        guard request.bucket.ruleHash == 0 else { return }
        for id in keys.bucketsOfCallers(request.key, ofRule: 0, in: request.bucket.range) {
            forget(id, isReset: true, store: store, now: now)
        }
    }

    private mutating func forget(_ id: BucketID, isReset: Bool, store: some AllowanceStore, now: ClockTime) {
        if isReset {
            loans[id] = nil
            for i in conversations.indices { conversations[i].settled.removeAll { $0.bucket.id == id } }
        } else {
            settleSpent(of: id, returnsRest: true, store: store, now: now)
        }
        store.withTable(for: id) { $0.forget(id) }
        // The answer to a report in flight may have been made before the change.
        for i in conversations.indices where conversations[i].outstanding != nil {
            conversations[i].outdated.insert(id)
        }
    }
}
