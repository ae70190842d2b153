import MillraceLimiterCore
package import MillraceSimulator

/// The answer to a scenario: what its service has seen.
package struct ServiceAnswer: Sendable {
    package struct Row: Equatable, Sendable {
        package var name: String
        package var figures: CallFigures
    }

    /// One for each load, and then for each load of a trial.
    package private(set) var rows: [Row]
    /// All calls but those of trials, for which nobody waits.
    package private(set) var total: CallFigures
    /// One for each meter that a load asks.
    package private(set) var bills: [BillCheck]
    /// The calls of ``total`` by the time at which they were made, in equal steps.
    let steps: [CallFigures]
    /// The length of a step, in nanoseconds.
    let step: Int64
    let expectations: [Expectation]
    /// What a reader must know of this run's faults.
    private(set) var remarks: [String] = []
    /// The same requests by rule and key, for a story.
    package let outcomes: RuleOutcomes

    /// Nil unless the run's workload is a service.
    package init?(_ result: Run.Result) throws {
        guard let record = result.service else { return nil }
        try self.init(record, requests: result.requests, result.schedule)
        remarks = result.remarksOnFaults
        if bills.contains(where: { $0.wronglyBilled > 0 }),
            result.schedule.faults.contains(where: { $0.kind == .clientCrash })
        {
            remarks.append("A client that has crashed commits and undoes nothing, which can change the bill.")
        }
    }

    package init(_ record: ServiceRecord, requests: [SeenRequest], _ schedule: Schedule) throws {
        let rules: [Rule] = try schedule.workload.rules.map { try $0.rule() }
        let loads: [Workload.Load] = schedule.workload.loadsWithTrials(under: rules)
        let outcomes = RuleOutcomes(of: requests, under: rules, schedule.conditions)
        let judged: [JudgedCall] = record.calls.map { JudgedCall($0, requests: requests, outcomes) }
        let byLoad: [Int: [JudgedCall]] = Dictionary(grouping: judged, by: \.load)
        let names: [String] = loads.map(\.name)
        rows = names.indices.map { i in
            let isUnique: Bool = names.count { $0 == names[i] } == 1
            return Row(name: isUnique ? names[i] : "\(names[i]) #\(i + 1)", figures: CallFigures(byLoad[i] ?? []))
        }
        let own: [JudgedCall] = judged.filter { $0.load < schedule.workload.loads.count }
        total = CallFigures(own)
        let asked = Set(loads.flatMap(\.parts).map(\.rule))
        bills = rules.filter { $0.billedPeriod != nil && asked.contains($0.name) }.map {
            BillCheck(of: $0.name, record.bills[$0.name], requests: requests)
        }
        let step: Int64 = max(1, Drawing.step(for: schedule.faultTime) / 20)
        let byStep: [Int64: [JudgedCall]] = Dictionary(grouping: own) { ($0.asked - record.start) / step }
        steps = (0..<(schedule.faultTime + step - 1) / step).map { CallFigures(byStep[$0] ?? []) }
        (self.step, self.outcomes, expectations) = (step, outcomes, schedule.workload.expectations)
    }

    /// Adds the counts of another run of the same scenario, and keeps the worse of each wait.
    package mutating func add(_ other: ServiceAnswer) {
        for i in rows.indices { rows[i].figures.add(other.rows[i].figures) }
        for i in bills.indices { bills[i].add(other.bills[i]) }
        total.add(other.total)
        remarks = remarks.filter(other.remarks.contains)
    }

    /// The expectations that do not hold, each with the figure that was found.
    package var misses: [String] { expectations.compactMap(miss) }

    private func miss(of expectation: Expectation) -> String? {
        let name: String = expectation.subject.rawValue
        if expectation.subject == .wronglyBilled, let unread = bills.first(where: { $0.billed == nil }) {
            return "\(name) is unknown, since the bill of \(unread.rule) could not be read"
        }
        let found: Int64 = figure(expectation.subject)
        switch expectation.maximum {
        case .count(let most):
            return found <= most ? nil : "\(name) is \(Figures.grouped(found)), above \(Figures.grouped(most))"
        case .time(let most):
            return found <= most ? nil : "\(name) is \(Figures.span(found)), above \(Figures.span(most))"
        case .perMillion(let part):
            let most: Int64 = Int64(total.calls) * part / 1_000_000
            return found <= most
                ? nil : "\(name) is \(Figures.grouped(found)), above \(Double(part) / 10_000) % of the calls"
        }
    }

    private func figure(_ subject: Expectation.Subject) -> Int64 {
        switch subject {
        case .failed: Int64(total.failed)
        case .wronglyRefused: Int64(total.wronglyRefused)
        case .overLimit: Int64(total.overLimit)
        case .wronglyBilled: bills.reduce(Amount.zero) { $0 + $1.wronglyBilled }.value
        case .medianWait: total.medianWait
        case .p99Wait: total.p99Wait
        case .longestWait: total.longestWait
        }
    }
}

extension Workload.Load {
    /// What the answer calls it.
    fileprivate var name: String {
        let separator: String = if case .chain = service?.further { "," } else { "+" }
        let rules: String = parts.map { $0.rule + ($0.plan.map { "/\($0)" } ?? "") }.joined(separator: separator)
        let weight: Int = service?.embedded?.weight ?? 1
        let traits: [String] = [
            keyName.map { Markup.short($0, 20) }, service?.party, service?.reservation.map { _ in "reserved" },
            service?.embedded.map { _ in weight == 1 ? "embedded" : "weight \(weight)" },
        ].compactMap(\.self)
        return traits.isEmpty ? rules : "\(rules) (\(traits.joined(separator: ", ")))"
    }
}

extension Run.Result {
    fileprivate var remarksOnFaults: [String] {
        var remarks: [String] = []
        if schedule.faults.contains(where: { $0.kind == .changeRule || $0.kind == .replaceRule }) {
            remarks.append("While a rule changes, its wrong refusals and its excess are only estimates.")
        }
        // Nobody has chosen the faults of a storm.
        guard Profile(rawValue: schedule.profile) == nil else { return remarks }
        var (begun, skipped, last): (Set<Int>, Set<Int>, Int) = ([], [], 0)
        for event in trace.events {
            if event.kind == "skipped" { skipped.insert(last) }
            guard event.kind == "fault", let number = TraceLine(event).int("number") else { continue }
            last = Int(number)
            begun.insert(last)
        }
        let missing: [Int] = schedule.faults.indices.filter { !begun.contains($0) || skipped.contains($0) }
        guard let first = missing.first else { return remarks }
        let more: String = missing.count > 1 ? ", nor did \(missing.count - 1) more" : ""
        return remarks + ["The fault at \(Figures.span(schedule.faults[first].at)) did not happen in full\(more)."]
    }
}
