import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceSimulator

/// A reservation of 10 tokens and 20 seconds, under a rule that begins at the owners.
struct NodeRenewalTests {
    private let script: Script

    init() throws {
        script = Script([try Rule(name: "r", limit: Limit(tokens: 1, per: 4 * second, burst: 50), onIsolation: .allow)])
    }

    private func ask(_ call: Call, at node: Int) -> Call.Answer { script.cluster.answers(to: [call], at: node)[0] }

    private func reserve(at node: Int) -> Decision {
        ask(Call(reserving: [script.permit(10, at: node)], id: 7, life: 20 * second), at: node).decision
    }

    @Test(.slow, arguments: [false, true], [false, true])
    func itIsRenewedInTheLogOrAtTheNodeThatWasCutOff(isCutOff: Bool, isRenewed: Bool) {
        for node in [1, 2] where isCutOff { script.cluster.crash(node) }
        script.cluster.run(for: 3 * second)
        #expect(reserve(at: 0).isIsolated == isCutOff)
        if isRenewed {
            let left: Int64? = ask(Call(renewing: 7), at: isCutOff ? 0 : 1).joint?.lifeLeft
            #expect(left == 60 * second)
        }
        script.cluster.run(for: 25 * second)
        #expect((ask(Call(renewing: 7), at: 0).joint?.lifeLeft != nil) == isRenewed)
    }
}
