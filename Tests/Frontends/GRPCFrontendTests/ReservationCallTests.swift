import Basics
import FrontendBudget
import FrontendTestSupport
import GRPCMessages
import LimiterCore
import SwiftProtobuf
import TestSupport
import Testing

@testable import EnvoyRateLimit
@testable import GRPCFrontend

/// `millrace.v1.Reservations`.
@Suite(.inRealTime) struct ReservationCallTests {
    private static func request(_ descriptors: [String], _ amount: UInt64, seconds: Int64 = 1) -> [UInt8] {
        var request = ReserveRequest()
        (request.domain, request.descriptors) = ("web", RateLimitRequest(descriptors).descriptors)
        request.amount = amount
        request.ttl.seconds = seconds
        return request.encoded
    }

    private static func reserve(_ stream: Int, _ request: [UInt8], at client: TestClient) async throws
        -> ReserveResponse
    {
        let answer = try await client.call(stream, request, to: Method.reserve.path)
        return try ReserveResponse(serializedBytes: answer.messages.first ?? [])
    }

    private static func commit(_ stream: Int, _ made: ReserveResponse, _ actual: UInt64, at client: TestClient)
        async throws -> TestClient.Answer
    {
        var request = CommitRequest()
        (request.reservationID, request.actualAmount) = (made.reservationID, actual)
        return try await client.call(stream, request.encoded, to: Method.commit.path)
    }

    @Test(arguments: [["user=1"], ["user=1", "user=2", "other=1"]])
    func whatWasNotUsedComesBackOnce(descriptors: [String]) async throws {
        try await TestServer.run { (_, client) async throws in
            let made = try await Self.reserve(1, Self.request(descriptors, 3), at: client)
            #expect(made.code == .ok && made.statuses.count == descriptors.count)
            let refused = try await Self.reserve(3, Self.request(descriptors + ["user=3"], 1), at: client)
            #expect(refused.code == .overLimit && refused.reservationID.isEmpty)
            let answer = try await Self.commit(5, made, 1, at: client)
            let committed = try CommitResponse(serializedBytes: answer.messages.first ?? [])
            #expect(committed.returned == 2)
            #expect(try await Self.commit(7, made, 1, at: client).code == 5)
            #expect(try await client.ask(9, RateLimitRequest(descriptors, hits: 2)).overallCode == .ok)
            #expect(try await client.ask(11, RateLimitRequest(descriptors)).overallCode == .overLimit)
        }
    }

    @Test func wrongCallsGetErrors() async throws {
        try await TestServer.run { (server, client) async throws in
            let small = try await Self.reserve(1, Self.request(["user=1"], 1), at: client)
            #expect(try await Self.commit(3, small, .max, at: client).code == 3)
            let late = try await Self.reserve(5, Self.request(["user=1"], 2), at: client)
            server.clock.advance(1_000_000_001)
            #expect(try await Self.commit(7, late, 0, at: client).code == 5)
            #expect(try await client.ask(9, RateLimitRequest(["user=1"])).overallCode == .overLimit)
            #expect(try await Self.reserve(11, Self.request(["user=2"], .max), at: client).code == .overLimit)
            let times: [Int64] = [0, 3_601, .max, .min]
            let requests =
                [Self.request([], 1), Self.request(["user=2"], 0)] + times.map { Self.request(["a"], 1, seconds: $0) }
            for (i, request) in requests.enumerated() {
                #expect(try await client.call(13 + 2 * i, request, to: Method.reserve.path).code == 3)
            }
        }
    }

    @Test func theNumberOfOpenReservationsIsLimited() {
        let open = OpenReservations(path: DecisionPath(capacity: 8, shards: 1) { ClockTime(ns: 0) })
        let ids = (0...OpenReservations.maximumOpen).compactMap { open.add([], from: "\($0)", until: ClockTime(ns: 1)) }
        #expect(ids.count == OpenReservations.maximumOpen)
        #expect(open.take(ids[0]) != nil && open.add([], from: "", until: ClockTime(ns: 1)) != nil)
    }

    @Test func oneAddressLeavesAnEighthOfTheSharedPlaces() {
        let open = OpenReservations(path: DecisionPath(capacity: 8, shards: 1) { ClockTime(ns: 0) })
        func reserve(from address: String) -> String? { open.add([], from: address, until: ClockTime(ns: 1)) }
        let ids = (0..<OpenReservations.maximumOpen).compactMap { _ in reserve(from: "10.0.0.1") }
        #expect(ids.count == Self.sharedPlaces / 8 * 7)
        #expect(open.take(ids[0]) != nil && reserve(from: "10.0.0.1") != nil && reserve(from: "10.0.0.2") != nil)
    }

    private static let sharedPlaces = OpenReservations.maximumOpen - OpenReservations.keptPlaces

    /// Open reservations of the rules "a" to "z", whose owners admit everything.
    private struct Desk {
        let path = DecisionPath(capacity: 8, shards: 1) { ClockTime(ns: 0) }
        let open: OpenReservations
        let directory: RuleDirectory
        static let rules = "abcdefghijklmnopqrstuvwxyz".map { String($0) }

        init() throws {
            open = OpenReservations(path: path)
            let limit = try Limit(tokens: 1, per: 1_000_000_000, burst: 1)
            let rules = try Desk.rules.map { VersionedRule(rule: try Rule(name: $0, limit: limit), version: 1) }
            directory = RuleDirectory(rules: rules, hash: KeyedHash(secret: (1, 2)), drift: .standard)
        }

        func reserve(_ rule: String = "a", key: Int, from address: String = "") -> String? {
            let (name, key, now) = (Array(rule.utf8), Array("\(key)".utf8), path.clock())
            let bucket = directory.bucket(rule: name.span.bytes, key: key.span.bytes)!
            var gathering = Gathering([.init(bucket: bucket, key: [], cost: 1)], from: path, drift: .standard, now: now)
            gathering.answer(0, Decision(outcome: .allowed, limit: 1), nil)
            return open.add(gathering.reserveAll(until: now + 1), from: address, until: now + 1)
        }
    }

    @Test func oneBucketGetsOnlyHalfOfTheSharedPlaces() throws {
        let desk = try Desk()
        let ids = (0...Self.sharedPlaces / 2).compactMap { _ in desk.reserve(key: 1) }
        #expect(ids.count == Self.sharedPlaces / 2)
        #expect(desk.open.take(ids[0]) != nil && desk.reserve(key: 1) != nil && desk.reserve(key: 2) != nil)
    }

    @Test func greedyAddressesLeaveSomePlacesForOtherAddressesAndRules() throws {
        let desk = try Desk()
        var key = 0
        for address in 1...8 {
            while desk.reserve(key: key, from: "10.0.0.\(address)") != nil { key += 1 }
            // The first address has taken all that it can, but another service may have the same address.
            if address == 1 { #expect(desk.reserve("b", key: 0, from: "10.0.0.1") != nil) }
        }
        let ids = (0...OpenReservations.fewPlaces).compactMap { desk.reserve(key: $0, from: "10.0.0.9") }
        #expect(ids.count == OpenReservations.fewPlaces)
    }

    @Test func manyRulesDoNotGetAnAddressMoreOfTheKeptPlaces() throws {
        let desk = try Desk()
        var key = 0
        func takeAll(_ rule: String, from address: Int) -> Int {
            let first = key
            while desk.reserve(rule, key: key, from: "10.0.0.\(address)") != nil { key += 1 }
            return key - first
        }
        for address in 1...8 { _ = takeAll("a", from: address) }
        for address in 9...30 {
            #expect(Desk.rules.reduce(0) { $0 + takeAll($1, from: address) } == OpenReservations.keptPlacesOfAddress)
        }
    }

    @Test func changedReservationsNeverTrap() throws {
        let path = DecisionPath(capacity: 100, shards: 1) { ClockTime(ns: 1_000_000_000_000) }
        try TestServer.apply(TestServer.domain, to: path)
        var (limiter, generator, valid) = (RateLimitService(path: path), SplitMix64(seed: 1), 0)
        let (service, original) = (ReservationService(path: path), Self.request(["user=1", "watched=1"], 2))
        for _ in FuzzRun("reservations of gRPC", usually: 2_000) {
            var bytes = original
            generator.change(&bytes)
            if (try? limiter.reserve(bytes, from: "", at: service)) != nil { valid += 1 }
            if (try? service.commit(bytes)) != nil { Issue.record("committed: \(bytes)") }
        }
        #expect(valid > FuzzRun.share(of: 10))
    }
}
