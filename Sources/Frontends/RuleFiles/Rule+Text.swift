public import LimiterCore

/// A rule in words.
extension Rule {
    /// One line for a list: the name, the rate and the slots.
    public var summary: String {
        let padding = String(repeating: " ", count: max(0, 24 - name.count))
        let rate: String? = limitsRate ? "\(RateText.render(limit)), burst \(limit.burst)" : nil
        let slots: String? = concurrency.map { "\($0.slots) at a time, lease \(DurationText.render($0.lease))" }
        return "\(name)\(padding)  " + [rate, slots].compactMap { $0 }.joined(separator: "; ")
    }

    /// Each field with its value. They come from the rule's JSON, so that a new field cannot be forgotten here.
    var settings: [(name: String, value: String)] {
        let fields: [Document.Entry] = (try? JSONDocument.read(RuleFile.json(self)))?.entries ?? []
        return fields.filter { $0.key != "name" }.flatMap { field -> [(name: String, value: String)] in
            guard ["overrides", "weights"].contains(field.key) else { return [(field.key, Rule.text(field.value))] }
            return field.value.entries.map {
                ("\(field.key.dropLast()) \(DomainOutline.word($0.key))", Rule.text($0.value))
            }
        }
    }

    /// The fields that are not in the summary, and do not have their default.
    package var furtherSettings: [(name: String, value: String)] {
        let defaults: [(name: String, value: String)] = (try? Rule(name: name, limit: limit))?.settings ?? []
        return settings.filter { setting in
            !["concurrency", "lease"].contains(setting.name) && !defaults.contains { $0 == setting }
        }
    }

    private static func text(_ value: Document) -> String {
        if let tokens = value["tokens"]?.scalar.flatMap({ Int64($0) }),
            let period = value["per"]?.scalar.flatMap({ DurationText.parse($0) })
        {
            return RateText.render(tokens: tokens, period: period)
        }
        return value.scalar
            ?? (value.items.map(text) + value.entries.map { "\($0.key) \(text($0.value))" }).joined(separator: ", ")
    }
}
