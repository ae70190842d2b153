import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import TestSupport
import Testing

/// When an embedded client renews its reservations, and what becomes of a renewal.
struct ClientRenewalTests {
    private let client: PassedCallTests.Client

    init() throws { client = try PassedCallTests.Client() }

    private func time(_ seconds: Int64) -> ClockTime { ClockTime(ns: seconds * second) }

    @Test func aReservationIsRenewedEveryTenSecondsForAnHour() {
        var plan = RenewalPlan()
        _ = plan.add(7, life: 60 * second, now: time(0))
        let times: [Int64] = (0..<4_000).filter { plan.takeDue(now: time($0)) == [7] }
        #expect(times == Array(stride(from: 10, to: 3_600, by: 10)))
    }

    @Test func eachHandleKeepsItsReservation() {
        var plan = RenewalPlan()
        let tickets: [RenewalPlan.Ticket] = [7, 7, 8].map { plan.add($0, life: 60 * second, now: time(0)) }
        for ticket in tickets.dropFirst() { plan.remove(ticket) }
        #expect(plan.takeDue(now: time(10)) == [7])
    }

    @Test func manyLeaveInSteps() {
        var plan = RenewalPlan()
        for id: UInt64 in 1...300 { _ = plan.add(id, life: 60 * second, now: time(0)) }
        #expect((0..<3).map { _ in plan.takeDue(now: time(30)).count } == [256, 44, 0])
    }

    /// Nodes of 0.6.0 ignore the byte in which the two differ.
    @Test func aRenewalHasTheBytesOfAnEmptyProgressButForOne() throws {
        for call in [Call(renewing: 7), Call(progressOf: 7, used: .all(0))] { client.submit(call) }
        let bytes: [[UInt8]] = client.calls.map { ClientCodec.encode(.call(number: 1, $0.call)) }
        #expect(bytes[0].dropLast() == bytes[1].dropLast() && bytes.map(\.last) == [3, 0])
        for (message, sent) in zip(bytes, client.calls) {
            guard case .call(_, let call) = try ClientCodec.decode(message[...]) else { throw InvalidValue("no call") }
            #expect(call == sent.call)
        }
    }

    @Test(arguments: [true, false]) func aRenewalWithoutAReplyDelaysNoShutdown(isConnected: Bool) throws {
        client.reserve()
        try client.reply(.answered(.admitted(limit: 10), JointAnswer()))
        if !isConnected { client.runtime.disconnected() }
        client.submit(Call(renewing: 7))
        #expect(client.runtime.waitingCount == 1)
        client.pass(2 * second)
        #expect(client.runtime.waitingCount == 0)
    }
}
