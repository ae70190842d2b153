import MillraceAdminAPI
import Testing

@testable import millrace

/// What `status` and `member list` say about a cluster. The page shows the same condition.
@Suite struct StatusTests {
    private func status(of count: Int, dead: [Int] = [], leader: Int? = 1, health: String = "ok") -> ClusterStatus {
        var status = ClusterStatus(node: 1, incarnation: 1, version: "0.2.0", health: health)
        status.leader = leader
        status.members = (1...count).map {
            .init(id: $0, address: "h:\($0)", role: $0 == leader ? "leader" : "follower", reachable: !dead.contains($0))
        }
        return status
    }

    private func condition(_ status: ClusterStatus) -> ClusterCondition {
        ClusterCondition(of: status, voters: [status.members.map(\.id)])
    }

    @Test("A clock that is more than a minute off needs attention", arguments: [(1, "ahead of"), (-1, "behind")])
    func clock(sign: Int, word: String) {
        let conditions: [ClusterCondition] = [60_000, 60_001].map {
            ClusterCondition(of: status(of: 3), voters: [[1, 2, 3]], clockOffsetMs: Int64(sign) * $0)
        }
        #expect(conditions.map(\.state) == [.healthy, .degraded])
        #expect(conditions[1].problems.first?.hasPrefix("The cluster's clock is 60 seconds \(word) the") == true)
    }

    @Test func idsThatGoEarlyNeedAttention() {
        var status: ClusterStatus = status(of: 3)
        status.idsKeptForMinutes = 7
        #expect(condition(status).state == .degraded && condition(status).problems[0].contains("only 7 minutes"))
    }

    @Test func nearlyFullIdsNeedAttention() {
        var status: ClusterStatus = status(of: 3)
        status.idsNearlyFull = true
        #expect(condition(status).state == .degraded && condition(status).problems[0].contains("is nearly full"))
    }

    @Test func aHalfFullOutboxNeedsAttention() {
        var status: ClusterStatus = status(of: 3)
        status.journal = .init(waitingLines: 500_000, oldestAgeSeconds: 600, outboxUsed: 0.49, droppedLines: 0)
        #expect(condition(status).state == .healthy)
        status.journal?.outboxUsed = 0.5
        #expect(condition(status).state == .degraded && condition(status).problems[0].contains("outbox is 50 % full"))
    }

    @Test func aReaderThatIsAwayIsNamedLongBeforeCallsAreRefused() throws {
        var status: ClusterStatus = status(of: 3)
        var journal = JournalStatus(waitingLines: 900, oldestAgeSeconds: 600, outboxUsed: 0.01, droppedLines: 0)
        (journal.whenFull, journal.secondsLeft) = ("refuse", 86_400)
        journal.readers = [
            .init(name: "db", waiting: 900, oldestAgeMs: 600_000), .init(name: "files", waiting: 0, oldestAgeMs: 0),
        ]
        status.journal = journal
        #expect(condition(status).state == .healthy)
        status.journal?.secondsLeft = 60_000
        let problem: String = try #require(condition(status).problems.first)
        #expect(problem.contains("full in 16 hours. Then new calls") && problem.contains("'db' is 10 minutes behind"))
        let rows: [[Substring]] = JournalCommand.Readers.text(journal).split(separator: "\n").map {
            $0.split(separator: " ")
        }
        #expect(rows[1] == ["db", "900", "10", "minutes"])
    }

    @Test func aNodeWithAnotherStateTurnsHealthRedAndIsNamedWithItsRepair() {
        var status: ClusterStatus = status(of: 3)
        (status.logFormat, status.comparison) = (14, .init(entry: 70, equal: [1, 2, 3], different: []))
        #expect(condition(status).state == .healthy)
        #expect(StatusCommand.text(status).contains(", log format 14\nstates after entry 70: equal at 1, 2, 3\n"))
        status.comparison = .init(entry: 70, equal: [1, 3], different: [2])
        #expect(condition(status).state == .diverged)
        #expect(condition(status).problems[0].hasPrefix("Node 2 has another state than the majority after entry 70."))
        #expect(condition(status).problems[0].hasSuffix("start it with an empty one."))
        status.comparison = .init(entry: 70, equal: [], different: [1, 2])
        #expect(condition(status).state == .diverged && condition(status).problems[0].contains("keep all data folders"))
    }

    @Test("The state follows from how many more nodes may fail", arguments: 1...7)
    func states(count: Int) {
        for deaths in 0..<count {
            let hasMajority: (Int) -> Bool = { 2 * (count - $0) > count }
            let dead: [Int] = Array((1...count).suffix(deaths))
            // A leader that has lost its majority has not always noticed it yet.
            let state = condition(status(of: count, dead: dead, health: hasMajority(deaths) ? "ok" : "no")).state
            let expected: ClusterCondition.State =
                !hasMajority(deaths)
                ? .down : !hasMajority(deaths + 1) && count > 1 ? .atRisk : deaths > 0 ? .degraded : .healthy
            #expect(state == expected, "\(deaths) of \(count) are dead")
        }
        let leaderless = condition(status(of: count, leader: nil, health: "no leader is known: wait"))
        #expect(leaderless.state == .down && leaderless.summary.contains("no leader") && leaderless.problems.isEmpty)
    }

    @Test("A first start is not taken for lost disks, and lost disks are not taken for a first start")
    func forming() {
        let waits: String = "the data folder is empty. A new cluster waits for these nodes to start: 3. (log format 4)"
        var first: ClusterStatus = status(of: 3, dead: [3], leader: nil, health: waits)
        first.members[1].problem = waits
        // Node 1 has its data, and the others have lost theirs.
        var survivor: ClusterStatus = status(of: 3, leader: nil, health: "no leader is known: wait")
        (survivor.term, survivor.members[1].problem, survivor.members[2].problem) = (2, waits, waits)
        // A new cluster has its leader, and the others' reports are older than that.
        var led: ClusterStatus = survivor
        (led.leader, led.term, led.health) = (1, 2, "64 of 64 key ranges have no owner yet")
        #expect(ClusterCondition(of: led, voters: [[1, 2, 3]], abstaining: [2, 3]).title == "Forming")
        for text in [first, led].map(StatusCommand.text) {
            #expect(
                text.contains("cluster is forming") && !text.contains("format") && !text.contains("lost"), "\(text)")
        }
        #expect(condition(first).state == .down && condition(first).problems.last?.contains("keep the other") == true)
        let emptied: ClusterCondition = condition(status(of: 3, leader: nil, health: waits))
        #expect(emptied.title == "Down" && emptied.problems[0].contains(waits))
        #expect(condition(survivor).title == "Down" && condition(survivor).problems[0].contains("holds the last copy"))
    }

    @Test("Only votes that count are a spare")
    func votes() {
        let abstaining = ClusterCondition(of: status(of: 3), voters: [[1, 2, 3]], abstaining: [3])
        #expect(abstaining.state == .atRisk && abstaining.problems.first?.hasPrefix("Node 3 does not vote") == true)
        // Nodes 4 and 5 are joining.
        #expect(ClusterCondition(of: status(of: 5, dead: [3]), voters: [[1, 2, 3]]).state == .atRisk)
        #expect(
            ClusterCondition(of: status(of: 5, dead: [3]), voters: [[1, 2, 3, 4, 5], [1, 2, 3]]).state == .atRisk)
        #expect(ClusterCondition(of: status(of: 4, dead: [4]), voters: [[1, 2, 3]]).state == .degraded)
    }

    @Test("The problems of other nodes count, and one that several have is named once")
    func problems() {
        var status = status(of: 3)
        status.members[0].keyBudgetUsed = 0.75
        #expect(condition(status).state == .healthy)
        status.members[1].keyBudgetUsed = 0.82
        #expect(condition(status).state == .degraded)
        #expect(condition(status).problems.first?.hasPrefix("The memory for keys is 82 % used.") == true)
        status.members[2].refusesNewKeys = true
        (status.members[1].problem, status.members[2].problem) = ("slow", "slow")
        let problems: [String] = condition(status).problems
        #expect(problems.count == 2 && problems[0] == "Nodes 2 and 3 are not ready: slow.")
        #expect(problems.last?.hasPrefix("New keys are being refused") == true)
        #expect(problems.last?.contains("may run out of memory") == false)
        status.members[1].keyBudgetUsed = 1
        #expect(condition(status).problems.last?.contains("may run out of memory") == true)
    }

    @Test("`status` begins with the cluster's state, and shows a dead node as dead")
    func text() {
        var status = status(of: 3, dead: [3])
        (status.members[1].address, status.members[2].version) = ("\u{1B}[2J", "0.1.0")
        let expected: String = #"""
            One failure from stopping. 2 of 3 nodes are up. The cluster works, but stops if another node fails.
              Node 3 does not answer. Start it, or check the network.

            asked node 1: ok
            leader 1, term 0, commit index 0

              NODE  ADDRESS    STATE  ROLE      VERSION  RANGES
              1     h:1        up     leader    0.2.0    0
              2     \u{1b}[2J  up     follower  unknown  0
              3     h:3        DOWN   -         0.1.0    0
            """#
        #expect(StatusCommand.text(status) == expected)
    }

    @Test("`member list` does not say that a dead node votes")
    func members() {
        var list = MemberList(members: (1...3).map { .init(id: $0, address: "h:\($0)", state: .voter) }, leader: 1)
        (list.members[0].reachable, list.members[0].version, list.members[1].reachable) = (true, "0.2.0", false)
        (list.members[2].reachable, list.members[2].state) = (false, .expected)
        let expected: String = """
              NODE  ADDRESS  VERSION  STATE
              1     h:1      0.2.0    votes, leader
              2     h:2      unknown  DOWN: does not answer
              3     h:3      unknown  is not connected yet
            """
        #expect(list.table == expected)
    }
}
