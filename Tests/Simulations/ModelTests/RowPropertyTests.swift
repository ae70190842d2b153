import TestSupport
import Testing

@testable import MillraceLimiterModel

/// What an auditor expects of the model's rows, at every point of a customer's history.
struct RowPropertyTests {
    private static let seeds: [UInt64] = Tier.sample(1...2_000 as ClosedRange<UInt64>, first: 10)

    /// The model after one step of a scene.
    private struct Point {
        var model: Model
        var time: Double
        let rule: Model.Rule

        var period: Model.Period { rule.quotas[0].period }

        @discardableResult
        mutating func apply(_ call: Model.Call) -> Model.Answer {
            time += 0.001
            return model.apply(call, at: time)
        }

        /// All rows of the key, and its balance. Any call may name another plan, and so change the rows' order.
        mutating func books() -> [[Int]] {
            let rows = [period.counter, .calendar(.year)].flatMap {
                apply(.pastUsage(rule: "limits", key: "k", per: $0, seconds: 1e9)).past!.rows
            }
            return rows.map { [$0.used, $0.fromCredits, $0.overage] }.sorted { $0.lexicographicallyPrecedes($1) }
                + [[apply(.key(rule: "limits", key: "k", .look)).state!.credits]]
        }
    }

    private func history(seed: UInt64) -> [Point] {
        var generator = ScriptGenerator(seed: seed)
        var (model, time) = (Model(), Double(february20))
        return generator.changingLimits().map { step in
            if case .wait(let seconds) = step { time += seconds }
            time += 1.07
            for call in step.calls { _ = model.apply(call, at: time) }
            model.advance(to: time)
            return Point(model: model, time: time, rule: model.rules["limits"]!)
        }
    }

    @Test(arguments: seeds) func aCallWithItsUndoChangesNoRow(seed: UInt64) {
        for (step, var point) in history(seed: seed).enumerated() {
            let before = point.books()
            let call: Model.Call = .acquire([Model.Permit("limits", "k", cost: [3, 11, 30][step % 3])])
            point.apply(.once(id: "probe", call, attempt: "one"))
            point.apply(.undo(id: "probe", call, attempt: "one"))
            #expect(point.books() == before, "step \(step)")
        }
    }

    @Test(arguments: seeds) func aLimitThatGoesUpAndBackChangesNoRow(seed: UInt64) {
        for (step, var point) in history(seed: seed).enumerated() {
            let own = point.model[Model.Name(rule: "limits", key: "k")].terms.quota
            // A quota in a period that had none is another limit.
            guard point.apply(.key(rule: "limits", key: "k", .look)).state!.plan != "annual" else { continue }
            point.apply(.key(rule: "limits", key: "k", .quota(own)))
            let before = point.books()
            point.apply(.key(rule: "limits", key: "k", .quota(Model.Quota([201, 500][step % 2], per: point.period))))
            point.apply(.key(rule: "limits", key: "k", .quota(own)))
            #expect(point.books() == before, "step \(step)")
        }
    }

    @Test(arguments: seeds) func noFinalRowChanges(seed: UInt64) {
        var final: [Model.PastUsage.Row] = []
        for (step, var point) in history(seed: seed).enumerated() {
            let rows = point.apply(.pastUsage(rule: "limits", key: "k", per: point.period.counter, seconds: 1e9))
                .past!.rows
            let closed = rows.filter { point.time >= $0.windowEnd + point.period.length / 2 }
            #expect(closed.starts(with: final), "step \(step)")
            final = closed
        }
    }
}
