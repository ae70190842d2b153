public import MillraceLimiterCore

/// A rule in words.
extension Rule {
    /// One line for a list: the name, the rate, the quotas, the overage, the slots, the plans' names, the lock-out and
    /// the methods.
    public var summary: String {
        let padding = String(repeating: " ", count: max(0, 24 - name.count))
        let parts: [String?] = [
            limitsRate ? "\(RateText.render(limit)), burst \(limit.burst)" : nil,
            quotas.isEmpty ? nil : "quota \(Rule.text(quotas))",
            overage.map { "overage \(QuotaText.render(overage: $0))" },
            concurrency.map { "\($0.slots) at a time, lease \(DurationText.render($0.lease))" },
            plans.isEmpty ? nil : "plan\(plans.count == 1 ? "" : "s") \(plans.map(\.name).joined(separator: ", "))",
            blockFor.map { "blocks for \(DurationText.render($0))" },
            visitors.methods.isEmpty ? nil : "only \(visitors.methods.joined(separator: ", ")) at proxies",
        ]
        return "\(name)\(padding)  " + parts.compactMap { $0 }.joined(separator: "; ")
    }

    /// Each field with its value. They come from the rule's JSON, so that a new field cannot be forgotten here.
    var settings: [(name: String, value: String)] {
        let fields: [Document.Entry] = (try? JSONDocument.read(RuleFile.json(self)))?.entries ?? []
        return fields.flatMap { field -> [(name: String, value: String)] in
            switch field.key {
            case "name": []
            case "quota": [("quota", Rule.text(quotas))]
            case "plans": planSettings
            case "overrides", "weights":
                field.value.entries.map {
                    ("\(field.key.dropLast()) \(DomainOutline.word($0.key))", Rule.text($0.value))
                }
            default: [(field.key, Rule.text(field.value))]
            }
        }
    }

    /// The settings for past usage, notices and the journal that it has.
    package var bookkeepingSettings: [(name: String, value: String)] {
        bookkeeping == .standard ? [] : settings.filter { RuleReader.bookkeepingFields.contains($0.name) }
    }

    /// The limits of each plan, and the plan of each address range.
    package var planSettings: [(name: String, value: String)] {
        plans.flatMap { plan -> [(name: String, value: String)] in
            let limits: [String] = [
                plan.isUnlimited ? "unlimited" : nil,
                plan.limit.map { "rate \(RateText.render($0)), burst \($0.burst)" },
                plan.quotas.map { "quota \(Rule.text($0))" },
                plan.overage.map { "overage \(QuotaText.render(overage: $0))" },
            ].compactMap { $0 }
            return [("plan \(plan.name)", limits.isEmpty ? "the rule's limits" : limits.joined(separator: ", "))]
                + plan.addresses.map { ("addresses \($0)", "plan \(plan.name)") }
        }
    }

    /// The fields that are not in the summary, and do not have their default.
    package var furtherSettings: [(name: String, value: String)] {
        let defaults: [(name: String, value: String)] = (try? Rule(name: name, limit: limit))?.settings ?? []
        return settings.filter { setting in
            !["quota", "overage", "concurrency", "lease", "blockFor"].contains(setting.name)
                && !defaults.contains { $0 == setting }
        }
    }

    private static func text(_ quotas: [Quota]) -> String {
        quotas.isEmpty ? "none" : quotas.map { QuotaText.render($0) }.joined(separator: " and ")
    }

    private static func text(_ value: Document) -> String {
        if let tokens = value["tokens"]?.scalar.flatMap({ Int64($0) }),
            let period = value["per"]?.scalar.flatMap({ DurationText.parse($0) })
        {
            return RateText.render(tokens: tokens, period: period)
        }
        return value.scalar
            ?? (value.items.map { text($0) } + value.entries.map { "\($0.key) \(text($0.value))" }).joined(
                separator: ", ")
    }
}
