import MillraceSimulator

extension Fault {
    /// What the fault does, without a full stop. `node` is the one that it has hit, and `who` its name.
    func sentence(at node: Int, called who: String, in schedule: Schedule) -> String {
        let (time, delay) = (Figures.roughSpan(duration), Figures.roughSpan(amount))
        let jump: String = "\(delay) \(amount < 0 ? "back" : "ahead")"
        let lasting: String = duration > 0 ? ", for \(time)" : ""
        let rule: String = schedule.workload.rules.dropFirst(max(0, alteration?.rule ?? 0)).first?.name ?? ""
        let burst: String = "\(amount / 10) % of its burst and \((alteration?.rate ?? 1_000) / 10) % of its rate"
        let clients: String = Figures.count(Int(amount), "embedded client")
        switch kind {
        case .crash where amount < Fault.processOnly: return "\(who) loses power, and stays down for \(time)"
        case .crashEverybody where amount < Fault.processOnly:
            return "all running nodes lose power, and stay down for up to \(time)"
        case .crash: return "\(who) crashes, and stays down for \(time)"
        case .crashEverybody: return "all running nodes crash, and stay down for up to \(time)"
        case .stop: return "\(who) stops cleanly, and stays down for \(time)"
        case .stopEverybody: return "all running nodes stop cleanly, and stay down for up to \(time)"
        case .drain: return "\(who) begins to stop, is killed meanwhile, and stays down for \(time)"
        case .pause: return "\(who) stands still for \(time)"
        case .suspend: return "the machine of \(who) sleeps for \(time)"
        case .isolate: return "\(who) is cut off from the others for \(time)"
        case .split:
            let side: [Int] = (0..<schedule.nodes).filter { amount >> Int64($0) & 1 == 1 }
            let others: [Int] = (0..<schedule.nodes).filter { !side.contains($0) }
            return "the network separates \(Figures.nodes(side)) from \(Figures.nodes(others)) for \(time)"
        case .oneWay: return "nothing from \(who) reaches node \(Int(amount) % schedule.nodes + 1) for \(time)"
        case .cutFromLog: return "\(who) gets all messages but those of Raft, for \(time)"
        case .slowLinks: return "messages to and from \(who) take \(delay) longer, for \(time)"
        case .lag: return "some messages of \(who) are \(delay) late, for \(time)"
        case .stall: return "\(who) sends its messages \(delay) late, for \(time)"
        case .loss: return "\(amount / 10) % of the messages between \(who) and the others are lost, for \(time)"
        case .storm: return "\(amount / 10) % of all messages are lost, and as many repeated or late, for \(time)"
        case .slowDisk: return "writes of \(who) take \(delay) longer, for \(time)"
        case .failedSync: return "a write fails, so \(who) ends, and stays down for \(time)"
        case .fullDisk: return "the disk of \(who) is full for \(time)"
        case .rot: return "a bit flips on the disk of \(who)"
        case .misdirect: return "the next write of \(who) goes to the wrong place"
        case .lie: return "the disk of \(who) only pretends to sync from now on"
        case .wipe: return "\(who) goes down for at least \(time), to get an empty disk"
        case .oldDisk: return "\(who) will soon restart from an outdated copy of its disk"
        case .unmount: return "a majority of the nodes restarts without its disks, for \(time)"
        case .move: return "\(who) restarts at another address"
        case .leave:
            let others = Int(max(0, min(Int64(schedule.nodes - 2), amount)))
            let leaving: [Int] = (0...others).map { (node + $0) % schedule.nodes }.sorted()
            return "an operator asks \(Figures.nodes(leaving)) to leave the cluster, and to return after \(time)"
        case .campaign, .stand: return "\(who) starts a needless election"
        case .clientCrash: return "a crash ends up to \(clients)"
        case .clientPause: return "a pause of \(time) stops up to \(clients)"
        case .forge: return "an embedded client sends absurd reports to \(who)"
        case .drift: return "the clock of \(who) runs \(amount.magnitude / 1_000) ppm \(amount < 0 ? "slow" : "fast")"
        case .step: return "the clock of \(who) jumps \(jump), unnoticed"
        case .leap: return "\(who) notices that its clock has jumped \(jump)"
        case .distrust: return "\(who) suspects that its clock has jumped"
        case .wallJump: return "the wall clock of \(who) jumps \(jump)\(lasting)"
        case .wallJumpOfMajority: return "the wall clocks of a majority jump \(jump)\(lasting)"
        case .changeRule:
            return "\(alteration?.isOverride == true ? "one key of " : "")the rule '\(rule)' gets \(burst)"
        case .replaceRule: return "the rule '\(rule)' is deleted, and comes back after \(time) with \(burst)"
        }
    }
}
