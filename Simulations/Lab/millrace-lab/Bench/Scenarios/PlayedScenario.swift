import Foundation
import MillraceLimiterCore
import MillraceRunReports
import MillraceServer
import MillraceSimulator
import MillraceWorkloadFiles

/// A scenario that is played twice: in the simulator, and with the same calls on real nodes. One judge reads both.
struct PlayedScenario {
    struct Answers {
        var simulated: ServiceAnswer
        var real: ServiceAnswer
    }

    let name: String
    private let path: String
    private let scenario: Scenario

    init(path: String) throws {
        (self.path, name) = (path, URL(filePath: path).deletingPathExtension().lastPathComponent)
        guard let text = try? String(contentsOfFile: path, encoding: .utf8) else {
            throw StartFailure(.failed, "\(path) cannot be read as text")
        }
        do { scenario = try Scenario.read(text, file: path) } catch { throw StartFailure(.failed, "\(error)") }
        let workload: Workload = scenario.simulated(named: name)
        let isPlain: Bool = workload.loads.allSatisfy {
            $0.service == Workload.Load.Service() && $0.work == nil && $0.criticalPercent == nil && $0.onlyNode == nil
        }
        guard isPlain, scenario.faults != nil, scenario.rules.allSatisfy({ $0.tries == nil && !$0.shadow }) else {
            throw StartFailure(
                .failed,
                "\(path) must have 'faults', no shadow rules, and only loads with 'rule', 'key', 'keys', 'plan', "
                    + "'cost', 'perSecond' and 'pattern'")
        }
        if let refusal = workload.refusal { throw StartFailure(.failed, "\(path): \(refusal)") }
    }

    /// The rule of each load.
    var rules: [String] { scenario.loads.map(\.rule) }

    func play(seed: UInt64, with service: RealService) throws -> Answers {
        var schedule: Schedule = scenario.schedule(seed: seed, named: name)
        let result: Run.Result = try Run.run(schedule)
        guard result.isFine, let record = result.service, let simulated = try ServiceAnswer(result) else {
            throw StartFailure(.failed, "\(path) fails in the simulator: see 'simulate run --seed \(seed) --workload'")
        }
        let requests: [SeenRequest] = record.calls.map { result.requests[$0.requests[0]] }
        let calls: [RealService.Plan.Call] = zip(record.calls, requests).map { call, request in
            RealService.Plan.Call(
                load: call.load, at: call.asked - record.start, rule: request.rule, key: request.key,
                cost: request.cost, plan: schedule.workload.loads[call.load].plan)
        }
        var meters: [String: String] = [:]
        for rule in scenario.rules { meters[rule.name] = rule.billedPeriod?.name }

        schedule.conditions.wallStart = Int64(Date().timeIntervalSince1970 * 1e9)
        let real: RealService.Record = try service.play(RealService.Plan(calls: calls, meters: meters), under: path)
        let seen: [SeenCall] = real.answers.enumerated().map { index, answer in
            SeenCall(
                load: calls[index].load, asked: answer.asked, ended: answer.ended, outcome: answer.ofCall,
                requests: [index])
        }
        let answer = try ServiceAnswer(
            ServiceRecord(start: 0, calls: seen, bills: real.bills),
            requests: zip(real.answers, requests).map { $0.request(like: $1) }, schedule)
        return Answers(simulated: simulated, real: answer)
    }
}

extension RealService.Record.Answer {
    fileprivate var ofCall: SeenCall.Outcome {
        switch outcome {
        case .admitted: .admitted
        case .refused: .refused
        case .failed: .failed
        }
    }

    /// It takes from the simulated request only what was asked, and the limit that applies.
    fileprivate func request(like simulated: SeenRequest) -> SeenRequest {
        var request = SeenRequest(rule: simulated.rule, key: simulated.key, cost: simulated.cost, asked: asked)
        (request.plan, request.rate) = (simulated.plan, simulated.rate)
        (request.heard, request.due) = (ended, asked...ended)
        request.outcome = outcome == .admitted ? .admitted : outcome == .refused ? .refused : .unanswered
        return request
    }
}
