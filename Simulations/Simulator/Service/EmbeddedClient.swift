import MillraceHolders
import MillraceLimiterCore
import MillraceSlots

/// The Swift client, with its default settings. Its ``ClientRuntime`` itself times out, fails over and undoes.
///
/// Unlike the real client, it keeps no slot for its next caller.
final class EmbeddedClient: ServiceClient {
    /// How many keys may have an allowance.
    private static let capacity: Int = 65_536
    /// The pause before a call without a verdict is made again, in nanoseconds.
    private static let pause: Int64 = 100_000_000

    private unowned let cluster: SimulatedCluster
    private let number: Int

    init(_ cluster: SimulatedCluster, weight: Int) {
        (self.cluster, number) = (cluster, cluster.addClient(weight: UInt32(weight), capacity: EmbeddedClient.capacity))
    }

    private var process: SimulatedClient.Process? { cluster.clients[number].process }

    var isRunning: Bool { process?.directory != nil }

    var isIdle: Bool { process?.runtime.waitingCount ?? 0 == 0 }

    func after(_ delay: Int64, _ body: @escaping () -> Void) {
        guard let process else { return }
        cluster.after(delay) { [number] in $0.onClient(number, process) { _ in body() } }
    }

    func ask(_ call: ClientCall, then: @escaping (Verdict<ClientCall.Answer>?) -> Void) {
        whenAwake { [self] caller in
            let sent: Int64 = cluster.time
            call.submit(by: caller, within: nil, cluster) { [self] answer in
                after(answer.turn) { [self] in
                    guard answer.decision.outcome != .unavailable else { return then(nil) }
                    if answer.decision.isAllowed, answer.isRemembered, !call.insistsOnID {
                        process?.runtime.release([call.id])
                    }
                    then(Verdict(answer: answer, sent: sent))
                }
            }
        }
    }

    func deliver(_ call: ClientCall, then: @escaping (ClientCall.Answer) -> Void) {
        ask(call) { [self] verdict in
            guard let verdict else { return after(EmbeddedClient.pause) { [self] in deliver(call, then: then) } }
            then(verdict.answer)
        }
    }

    func ask(
        slot request: @escaping (_ wait: Int64) -> SlotRequest, wait: Int64, within timeout: Int64,
        then: @escaping (Verdict<SlotAnswer>?) -> Void
    ) {
        whenAwake { [self] _ in
            let (made, sent, process) = (request(wait), cluster.time, process!)
            var timeout: Int64 = timeout
            if case .take = made { timeout = min(timeout, 2 * process.runtime.configuration.requestTimeout) }
            cluster.ask(made, timeout: wait + timeout, number, process) { [self, timeout] cluster, _, answer in
                let left: Int64 = sent + wait + timeout - cluster.time
                after(0) { [self] in
                    if answer == .refused(.forgotten), left > 0 {
                        return ask(slot: request, wait: max(0, left - timeout), within: min(left, timeout), then: then)
                    }
                    then(answer.verdict(on: made).map { Verdict(answer: $0, sent: sent) })
                }
            }
        }
    }

    private func whenAwake(_ body: @escaping (SimulatedCluster.Caller) -> Void) {
        guard let process else { return }
        cluster.onClient(number, process) { [number] cluster in
            if let caller = cluster.caller(at: cluster.nodes.count + number) { body(caller) }
        }
    }
}
