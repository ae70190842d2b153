import MillraceHolders
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceClient

/// Undo, progress and labels, at a real node.
@Suite(.inRealTime, .timeLimit(.minutes(5))) struct UndoTests {
    private func withShop(_ body: (MillraceClient) async throws -> Void) async throws {
        let rules: [Rule] = [
            try rule("api", quota: 1_000),
            try rule("slow", quota: 50, rate: Limit(tokens: 1, per: 600 * second, burst: 1)),
        ]
        try await TestCluster.with(nodes: 1, rules) { cluster in
            try await withClient(of: cluster) { try await body($0) }
        }
    }

    private func used(_ key: String = "k", of rule: String = "api", by client: MillraceClient) async throws -> Int? {
        try await client.keyState(rule, key: key).limits.last?.used
    }

    @Test func anApplicationTakesItsCallBack() async throws {
        try await withShop { client in
            try await client.grant("api", key: "k", tokens: 50, lasting: true)
            let first = try await client.tryAcquire("api", key: "k", cost: 1_020, idempotencyKey: "a")
            let repeated = try await client.acquire("api", key: "k", cost: 1_020, within: .zero, idempotencyKey: "a")
            #expect(try await first.undo() == .kept(.replayed))
            #expect(try await client.tryAcquire("api", key: "k", cost: 40, idempotencyKey: "b").undo() == .unknown)
            #expect(try await used(by: client) == 1_020)
            for _ in 0..<2 { #expect(try await repeated.undo() == .undone) }
            let state: MillraceClient.KeyState = try await client.keyState("api", key: "k")
            #expect(state.limits.last?.used == 0 && state.credits == 50)

            let list = try await client.acquireAll(
                [.init("api", key: "k"), .init("api", key: "t")], idempotencyKey: "a")
            let cancelled = Task {
                withUnsafeCurrentTask { $0?.cancel() }
                return try await list.undo()
            }
            #expect(try await cancelled.value == .undone)
            #expect(try await [used(by: client), used("t", by: client)] == [0, 0])
            #expect(await code { try await client.peek("api", key: "k").undo() } == .cannotUndo)
        }
    }

    @Test func anUndoIsTooLateOnceTheClusterHasForgottenItsCall() async throws {
        try await withShop { client in
            let decision = try await client.tryAcquire("api", key: "k", cost: 30)
            let call: AdmittedCall = try #require(decision.undoing?.admitted)
            #expect(call.interpret(.unknown) == .kept(.tooLate))
            #expect(try await decision.undo() == .undone)
            #expect(call.interpret(.unknown) == .unknown)
        }
    }

    @Test func cancelledCallsAreNotBilled() async throws {
        try await withShop { client in
            try await client.waitUntilReady()
            var admitted: Int = 0
            for i in 0..<40 {
                let call = Task { try await client.tryAcquire("api", key: "k", idempotencyKey: "c\(i)") }
                try await Task.sleep(for: .microseconds(25 * i))
                call.cancel()
                if (try? await call.value.isAllowed) == true { admitted += 1 }
            }
            #expect(try await eventually { try await client.driver.withRuntime { $0.waitingCount } == 0 })
            #expect(try await eventually { try await used(by: client) == admitted })

            _ = try await client.tryAcquire("slow", key: "k", idempotencyKey: "now")
            let waiting = Task {
                try await client.acquire("slow", key: "k", within: .seconds(900), idempotencyKey: "w")
            }
            #expect(try await eventually { try await used(of: "slow", by: client) == 2 })
            waiting.cancel()
            #expect(try await eventually { try await used(of: "slow", by: client) == 1 })
        }
    }

    @Test func aStreamIsBilledForItsProgress() async throws {
        try await withShop { client in
            func reserve(_ key: String, for seconds: Int = 600) async throws -> MillraceClient.Reservation {
                try #require(
                    await client.reserve("api", key: key, cost: 800, for: .seconds(seconds))
                        .reservation)
            }
            var dropped: MillraceClient.Reservation? = try await reserve("dropped")
            for tokens in [30, 90, 60] { try dropped?.progress(tokens) }
            dropped = nil
            #expect(try await eventually { try await used("dropped", by: client) == 60 })

            // The client reports after 5 s. The rest of the time is for a busy machine.
            let late: MillraceClient.Reservation = try await reserve("late", for: 25)
            try late.progress(70)
            #expect(try await eventually { try await used("late", by: client) == 70 })
            try late.commit(95)
            #expect(try await eventually { try await used("late", by: client) == 95 })

            let open: MillraceClient.Reservation = try await reserve("open")
            #expect(await code { try open.progress([1, 2]) } == .actualOfWrongLength)
            #expect(await code { try open.progress(-1) } == .invalidCost)
            #expect(await code { try open.commit() } == .noProgress)
            #expect(open.isOpen)
            let plain = try await client.reserve("api", key: "plain", cost: 1, for: .seconds(9), onExpiry: .all)
                .reservation
            #expect(await code { try plain?.progress(1) } == .noProgress)
        }
    }

    @Test(arguments: [MillraceClient.OnExpiry.progress, .all])
    func aLateCommitBillsItsNumberOnce(onExpiry: MillraceClient.OnExpiry) async throws {
        try await withShop { client in
            let result: MillraceClient.ReserveResult
            if onExpiry == .all {
                result = try await client.reserve("api", key: "k", cost: 800, for: .milliseconds(100), onExpiry: .all)
            } else {
                result = try await client.reserve("api", key: "k", cost: 800, for: .milliseconds(100))
            }
            let late: MillraceClient.Reservation = try #require(result.reservation)
            // Reservations expire in the order of their deadlines.
            let clock = try await client.reserve("api", key: "clock", cost: 1, for: .milliseconds(200)).reservation
            try #require(await eventually { try await used("clock", by: client) == 0 })
            #expect(try await used(by: client) == (onExpiry == .all ? 800 : 0))
            try late.commit(95)
            #expect(try await eventually { try await used(by: client) == 95 })
            try clock?.commit(1)
            #expect(try await eventually { try await used("clock", by: client) == 1 })
            #expect(try await used(by: client) == 95)
        }
    }

    @Test func aDroppedReservationHoldsNothingUnlessAnotherHoldsItToo() async throws {
        try await withShop { client in
            _ = try await client.reserve("api", key: "plain", cost: 80, for: .seconds(600))
            #expect(try await eventually { try await used("plain", by: client) == 0 })

            func reserve(as job: String) async throws -> MillraceClient.Reservation? {
                try await client.reserve("api", key: job, cost: 80, for: .seconds(600), idempotencyKey: job).reservation
            }
            _ = try await reserve(as: "alone")
            #expect(try await eventually { try await used("alone", by: client) == 0 })

            let first: MillraceClient.Reservation = try #require(await reserve(as: "twice"))
            _ = try await reserve(as: "twice")
            try first.commit(30)
            #expect(try await eventually { try await used("twice", by: client) == 30 })
        }
    }

    @Test func quotesArePartOfAnIdempotencyKey() async throws {
        try await withShop { client in
            for id in ["a", "\"a\"", "\"\"", "a"] {
                _ = try await client.tryAcquire("api", key: "k", idempotencyKey: id)
            }
            let total = try await used(by: client)
            #expect(total == 3)
        }
    }

    @Test func aStreamThatWasCommittedCannotBeginAgain() async throws {
        try await withShop { client in
            func reserve() async throws -> MillraceClient.Reservation? {
                try await client.reserve(
                    "api", key: "k", cost: 80, for: .seconds(600), idempotencyKey: "job"
                ).reservation
            }
            try await reserve()?.commit(5)
            #expect(try await eventually { try await used(by: client) == 5 })
            #expect(await code { _ = try await reserve() } == .alreadySettled)
        }
    }

    @Test func aJobReservesAnewOnlyAfterACancel() async throws {
        try await withShop { client in
            func reserve() async throws -> MillraceClient.Reservation {
                try #require(
                    await client.reserve("api", key: "k", cost: 80, for: .seconds(600), idempotencyKey: "job")
                        .reservation)
            }
            try await reserve().cancel()
            let retried: MillraceClient.Reservation = try await reserve()
            #expect(retried.isOpen && !retried.decision.isReplayed)
            try retried.commit(30)
            #expect(await code { _ = try await reserve() } == .alreadySettled)
            #expect(try await retried.decision.undo() == .kept(.committed))
            #expect(try await used(by: client) == 30)
        }
    }

    @Test func badLabelsCountNothing() async throws {
        try await withShop { (client) async throws in
            let many = Dictionary(uniqueKeysWithValues: (0..<9).map { ("l\($0)", "") })
            for labels in [many, ["": "a"], ["a": String(repeating: "b", count: 512)]] {
                #expect(
                    await code { _ = try await client.tryAcquire("api", key: "k", labels: labels) } == .invalidLabels)
            }
            #expect(try await used(by: client) == 0)
        }
    }
}
