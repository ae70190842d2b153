package import MillraceLimiterCore

/// Converts a parsed document to rules and collects all problems. Rules with problems are missing from the result.
package struct RuleReader {
    let file: String
    /// Whether the document is JSON, where text needs quotes.
    var isJSON = false
    /// The largest burst and the longest period of a rate. The simulator's saved schedules go beyond those of files.
    package var maximumBurst: Int64 = RuleFile.maximumTokens
    package var maximumPeriod: Int64 = RuleFile.maximumPeriod
    private(set) var problems: [RuleFileError.Problem] = []
    private var omitted = 0
    /// The fields that reported ones seem to mean.
    var mistyped: [(mapping: Position, meant: String)] = []
    /// What is allowed but probably not meant.
    private(set) var warnings: [RuleFileError.Problem] = []
    private(set) var omittedWarnings: Int = 0

    static let ruleFields =
        [
            "name", "rate", "burst", "onLimit", "onIsolation", "exact", "shadow", "reserveForCritical", "overrides",
            "concurrency", "lease", "weights", "tries", "key", "quota", "overage", "plans", "planFrom", "blockFor",
            "methods", "rememberIdsFor", "countedBy", "lend",
        ] + bookkeepingFields

    package init(file: String) { self.file = file }

    /// The problems so far, in the order of the file.
    package var error: RuleFileError? {
        if problems.isEmpty { return nil }
        let sorted = problems.sorted { ($0.line, $0.column) < ($1.line, $1.column) }
        return RuleFileError(problems: sorted, omitted: omitted)
    }

    package mutating func report(_ position: Position, _ message: String) {
        guard problems.count < RuleFileError.maximumProblems else {
            omitted += 1
            return
        }
        problems.append(.init(file: file, line: position.line, column: position.column, message: message))
    }

    /// Reports that a mapping lacks a field, unless a mistyped one has been reported that seems to be one of `names`.
    mutating func reportMissing(_ names: String..., in node: Document, _ message: String) {
        guard !mistyped.contains(where: { $0.mapping == node.position && names.contains($0.meant) }) else { return }
        report(node.position, message)
    }

    mutating func warn(_ position: Position, _ message: String) {
        guard warnings.count < RuleFileError.maximumProblems else {
            omittedWarnings += 1
            return
        }
        warnings.append(.init(file: file, at: position, message))
    }

    // MARK: The file

    package mutating func rules(of root: Document) -> [Rule] {
        guard let fields = fields(of: root, path: "the file", known: ["rules"], ignored: ["stale"]) else { return [] }
        guard let list = fields["rules"] else {
            reportMissing("rules", in: root, "the file has no field 'rules': write 'rules:' and a list of rules")
            return []
        }
        guard case .list(let items) = list.content else {
            report(list.position, "field 'rules': found \(list.summary); expected a list of rules ([] for none)")
            return []
        }
        var rules: [Rule] = []
        var places: [String: Position] = [:]
        for (i, item) in items.enumerated() {
            guard i < RuleDirectory.maximumRules else {
                report(item.position, "\(items.count) rules, and the maximum is \(RuleDirectory.maximumRules)")
                break
            }
            guard let rule = rule(item, path: "rules[\(i)]", givenName: nil) else { continue }
            if let first = places[rule.name] {
                report(
                    item.position,
                    "rules[\(i)]: the name '\(rule.name)' is taken by the rule in line \(first.line): names must differ"
                )
                continue
            }
            places[rule.name] = item.position
            rules.append(rule)
        }
        return rules
    }

    // MARK: One rule

    mutating func rule(_ node: Document, path: String, givenName: String?) -> Rule? {
        // Messages call a rule by its name. Its number is only used if the name is missing.
        let path = self.name(in: node).map { "rule '\($0)'" } ?? path
        // The API adds these to the rules that it shows, and people send them back.
        let shown: [String] = ["version", "stale", "home", "homeReason"]
        guard let fields = values(of: node, path: path, known: RuleReader.ruleFields, ignored: shown) else {
            return nil
        }
        let name = name(fields["name"], of: node, path: path, givenName: givenName)
        let limit = ownLimit(fields, of: node, path: path)
        let accounts: AccountParts? = accountParts(fields, limit: limit, path: path)
        let onLimit = onLimit(fields["onLimit"], path: path)
        let onIsolation = onIsolation(fields["onIsolation"], path: path)
        let exact = flag(fields["exact"], path: path, name: "exact")
        let lends: Bool? = flag(fields["lend"], path: path, name: "lend")
        let shadow = flag(fields["shadow"], path: path, name: "shadow")
        let reserve =
            fields["reserveForCritical"].map {
                percentage($0, path: path, name: "reserveForCritical", range: 0...Rule.maximumReserve)
            } ?? 0
        let overrides = overrides(fields["overrides"], path: path)
        let concurrency = concurrency(fields, path: path)
        let tries = fields["tries"].map { triedName($0, path: path) }
        let keySource = keySource(fields["key"], path: path)
        let isSecret: Bool? = hasSecretKeys(fields["key"], from: keySource, path: path)
        let visitors: VisitorOptions? = visitorOptions(fields, of: node, path: path)
        let countedBy: CountedBy? = countedBy(fields["countedBy"], beside: accounts, path: path)
        let bookkeeping: Bookkeeping? = bookkeeping(fields, beside: accounts, path: path)
        guard let name, let limit, let onLimit, let onIsolation, let exact, let shadow, let reserve, let overrides,
            let concurrency, let keySource, let isSecret, let visitors, let accounts, let countedBy, let bookkeeping,
            let lends, tries != .some(nil)
        else {
            return nil
        }
        if let key = fields["key"], visitors.addressField == nil {
            warnOfAddresses(in: keySource, plans: accounts.plans, at: key.position, path: path)
        }
        if isSecret, !checkSecretKeys(in: fields["overrides"], from: keySource, path: path) { return nil }
        do {
            let rule: Rule = try Rule(
                name: name, limit: limit, onLimit: onLimit, onIsolation: onIsolation, exact: exact, shadow: shadow
            ).reserving(percentForCritical: reserve).overriding(overrides).limiting(to: concurrency).trying(
                beside: tries ?? nil
            ).keyed(by: keySource, visitors: visitors).with(
                quotas: accounts.quotas, plans: accounts.plans, overage: accounts.overage, blockFor: accounts.blockFor,
                planHeader: accounts.planHeader
            ).rememberingIds(for: accounts.rememberIdsFor).counted(by: countedBy).keeping(bookkeeping).lending(lends)
            if rule.needsLog, let warning = rule.shortBurstWarning { warn(node.position, warning) }
            return isSecret ? rule.withSecretKeys : rule
        } catch {
            report(node.position, error.description)
            return nil
        }
    }

    /// The name of a rule, if it is valid.
    private func name(in rule: Document) -> String? {
        guard case .map(let entries) = rule.content, let entry = entries.first(where: { $0.key == "name" }),
            let name = text(entry.value), Rule.isName(name)
        else { return nil }
        return name
    }

    private mutating func name(_ node: Document?, of rule: Document, path: String, givenName: String?) -> String? {
        guard let node else {
            if givenName == nil { reportMissing("name", in: rule, "\(path): field 'name' is missing") }
            return givenName
        }
        guard let name = text(node), Rule.isName(name) else {
            report(
                node.position,
                "\(path): field 'name': found \(node.summary); expected 1 to \(Rule.maximumNameLength) characters of a-z, 0-9, "
                    + "'.', '_' and '-'")
            return nil
        }
        if let givenName, givenName != name {
            report(node.position, "\(path): field 'name': found '\(name)', but the rule is addressed as '\(givenName)'")
            return nil
        }
        return name
    }

    /// The rule beside which another one is tried.
    private mutating func triedName(_ node: Document, path: String) -> String? {
        if let name = text(node), Rule.isName(name) { return name }
        report(node.position, "\(path): field 'tries': found \(node.summary); expected the name of a rule in force")
        return nil
    }

    /// What `concurrency`, `lease` and `weights` describe; nil after a problem, and `.some(nil)` if there are none.
    private mutating func concurrency(_ fields: [String: Document], path: String) -> Concurrency?? {
        guard let node = fields["concurrency"] else {
            for name in ["lease", "weights"] {
                guard let field = fields[name] else { continue }
                report(field.position, "\(path): field '\(name)' belongs to slots: write concurrency: 100 beside it")
                return nil
            }
            return .some(nil)
        }
        let slots = integer(node, path: path, name: "concurrency", range: 1...Int64(Concurrency.maximumSlots))
        let lease =
            fields["lease"].map { duration($0, path: path, name: "lease", range: Concurrency.leases) }
            ?? Concurrency.defaultLease
        let weights = weights(fields["weights"], path: path)
        guard let slots, let lease, let weights else { return nil }
        do { return try Concurrency(slots: Int(slots), lease: lease, weights: weights) } catch {
            report(node.position, "\(path): \(error)")
            return nil
        }
    }

    private mutating func weights(_ node: Document?, path: String) -> [Concurrency.Weight]? {
        guard let node else { return [] }
        guard case .map(let entries) = node.content else {
            report(
                node.position,
                "\(path): field 'weights': found \(node.summary); expected a mapping from clients to weights, such as "
                    + "{batch: 1, web: 3}")
            return nil
        }
        let weights = entries.map { entry in
            integer(
                entry.value, path: path, name: "weights.\(Document.excerpt(entry.key))",
                range: 1...Int64(Concurrency.maximumWeight)
            )
            .map { Concurrency.Weight(client: entry.key, weight: Int($0)) }
        }
        return weights.contains { $0 == nil } ? nil : weights.compactMap { $0 }
    }

    private mutating func onLimit(_ node: Document?, path: String) -> OnLimit? {
        guard let node else { return .reject }
        let allowed = "expected reject or {delay: 2s}"
        if let word = text(node), word == "reject" { return .reject }
        guard case .map = node.content else {
            report(node.position, "\(path): field 'onLimit': found \(node.summary); \(allowed)")
            return nil
        }
        guard let fields = fields(of: node, path: "\(path): field 'onLimit'", known: ["delay"]) else { return nil }
        guard let delay = fields["delay"] else {
            reportMissing("delay", in: node, "\(path): field 'onLimit': 'delay' is missing; \(allowed)")
            return nil
        }
        return duration(delay, path: path, name: "onLimit.delay", range: 1...Rule.maximumDelay).map { .delay($0) }
    }

    private mutating func onIsolation(_ node: Document?, path: String) -> OnIsolation? {
        guard let node else { return .deny }
        if let word = text(node), let value = OnIsolation.allCases.first(where: { $0.name == word }) { return value }
        let names = OnIsolation.allCases.map(\.name)
        report(
            node.position,
            "\(path): field 'onIsolation': found \(node.summary); expected \(names.joined(separator: ", "))"
                + hint(text(node) ?? "", among: names))
        return nil
    }

    private mutating func overrides(_ node: Document?, path: String) -> [Rule.Override]? {
        guard let node else { return [] }
        guard case .map(let entries) = node.content else {
            report(
                node.position,
                "\(path): field 'overrides': found \(node.summary); expected a mapping from keys to {rate: …, burst: …}"
            )
            return nil
        }
        guard entries.count <= Rule.maximumOverrides else {
            report(
                node.position,
                "\(path): field 'overrides': \(entries.count) overrides, and the maximum is \(Rule.maximumOverrides)")
            return nil
        }
        var overrides: [Rule.Override] = []
        var places: [String: Position] = [:]
        var isComplete = true
        for entry in entries {
            let entryPath = "\(path): override '\(Document.excerpt(entry.key))'"
            if let first = places[entry.key] {
                report(entry.position, "\(entryPath): this key has an override in line \(first.line) already: keep one")
                isComplete = false
                continue
            }
            places[entry.key] = entry.position
            guard (1...Rule.maximumKeyBytes).contains(entry.key.utf8.count) else {
                report(
                    entry.position,
                    "\(entryPath): the key is \(entry.key.utf8.count) bytes long; expected 1 to \(Rule.maximumKeyBytes)"
                )
                isComplete = false
                continue
            }
            // Some YAML tools drop this character, so the key would not survive a round trip.
            guard entry.key.unicodeScalars.first != "\u{FEFF}" else {
                report(entry.position, "\(entryPath): the key begins with a byte order mark (U+FEFF): remove it")
                isComplete = false
                continue
            }
            guard let fields = values(of: entry.value, path: entryPath, known: ["rate", "burst"]),
                let limit = limit(fields, of: entry.value, path: entryPath)
            else {
                isComplete = false
                continue
            }
            overrides.append(Rule.Override(key: entry.key, limit: limit))
        }
        return isComplete ? overrides : nil
    }
}
