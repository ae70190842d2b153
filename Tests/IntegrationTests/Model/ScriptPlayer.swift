import Foundation
import MillraceBasics
import MillraceLimiterModel

/// One seed's script on real nodes, with its judge.
final class ScriptPlayer {
    let seed: UInt64
    private(set) var steps: ArraySlice<ScriptStep>
    /// The steps up to the first answer that the model does not allow.
    private(set) var disagreement: String?
    /// Whether the judge lacks something: the time of a slow call, or a failover that no script has asked for.
    var isDisturbed: Bool = false
    /// The interface of each call that agreed with the model.
    private(set) var judged: [String] = []

    private var judge = Judge(precision: ScriptPlayer.precision)
    private var random: SplitMix64
    private var rules: [String: Model.Rule] = [:]
    private var quietAt: Double = 0
    private var transcript: [String] = []

    /// In seconds. Several interfaces round their times to whole ones.
    private static let precision: Double = 0.5
    private var now: Double { Date().timeIntervalSince1970 }

    init(seed: UInt64, steps: Int) {
        var generator = ScriptGenerator(seed: seed, isInRealTime: true)
        (self.seed, self.steps, random) = (seed, generator.script(steps: steps)[...], SplitMix64(seed: ~seed))
        // Its rules replace those of a domain of Envoy, so they have no windows from before that.
        for name in ["r", "s"] {
            let earlier: Model.Call = .put(Model.Rule(name, rate: Model.Rate(1, per: 86_400)))
            _ = judge.check(earlier.renamed(for: seed), [Model.Answer(.ok)], at: now)
        }
    }

    /// Whether its keys are quiet, and the model can say what a call must get now.
    var isReady: Bool { !steps.isEmpty && isQuiet && !judge.isNearAnEnd(now) }
    var isQuiet: Bool { now >= quietAt }

    /// Makes the next call. If the next step is a fault, it returns that.
    func step(over interfaces: [any ModelInterface]) -> ScriptStep? {
        let step: ScriptStep = steps.removeFirst()
        guard case .call(let drawn, let node, let times) = step else { return step }
        let call: Model.Call = drawn.renamed(for: seed)
        let able: [any ModelInterface] = interfaces.filter { $0.canMake(call) && suits($0, call, times: times) }
        // A reservation that was refused has no id to commit.
        guard !able.isEmpty else { return nil }
        // gRPC has the fewest calls, so it gets more of them.
        let choices: [any ModelInterface] = able.flatMap { $0 is GRPCInterface ? [$0, $0, $0] : [$0] }
        let interface: any ModelInterface = choices[Int(random.next(below: UInt64(choices.count)))]
        transcript.append(
            "@\(String(format: "%.2f", now)) \(interface.name), \(ScriptStep.call(call, node: node, times: times))")
        if let reason = make(call, at: node, times: times, over: interface) {
            disagreement = (["seed \(seed):"] + transcript.map { "    " + $0 } + [reason]).joined(separator: "\n")
            steps = []
        } else {
            judged.append(interface.name)
        }
        if case .put(let rule) = call { rules[rule.name] = rule }
        if case .delete(let name) = call { rules[name] = nil }
        quietAt = now + (times > 1 ? 3 : 1)
        return nil
    }

    /// Notes a fault that is over. It may be another script's.
    func survived(_ fault: ScriptStep, isCrash: Bool) {
        judge.restarted(at: now, afterCrash: isCrash)
        transcript.append("@\(String(format: "%.2f", now)) \(fault)")
    }

    /// For Envoy, a missing rule is no error but no limit. And many curl processes do not start at once.
    private func suits(_ interface: any ModelInterface, _ call: Model.Call, times: Int) -> Bool {
        !(interface is GRPCInterface) || times <= 3 && call.permits.allSatisfy { rules[$0.rule] != nil }
    }

    /// Returns what is wrong with the answers.
    private func make(_ call: Model.Call, at node: Int, times: Int, over interface: any ModelInterface) -> String? {
        let start: Double = now
        defer { if now - start > ScriptPlayer.precision { isDisturbed = true } }
        let results: [Awaited<Model.Answer>] = (0..<times).map { _ in Awaited() }
        for result in results { Thread { result.set(Result { try interface.answer(to: call, at: node) }) }.start() }
        do {
            let answers: [Model.Answer] = try results.map { try $0.get() }
            transcript.append("    " + (times == 1 ? "\(answers[0])" : "\(answers.count { $0.status == .ok }) pass"))
            return judge.check(call, answers, at: start)
        } catch { return "the call has failed: \(error)" }
    }
}
