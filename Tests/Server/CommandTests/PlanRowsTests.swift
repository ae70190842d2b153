import Foundation
import MillraceLimiterCore
import Testing

@testable import millrace

/// Exports whose windows have rows of several plans, loaded on 20 January 2027.
struct PlanRowsTests {
    private static let heading = "key,plan,per,start,end,used,overage"
    private static let rows = [
        "a,pro,month,2027-01-01,2027-01-05,5000,400", "a,staff,month,2027-01-01,2027-01-20 09:00,30,0",
        "a,free,month,2027-01-01,2027-02-01,7,0", "a,staff,day,2027-01-20,2027-01-20 09:00,4,0",
        "a,free,day,2027-01-20,2027-01-21,7,0",
    ]

    private func table(_ lines: [String]) throws -> KeyTable {
        try KeyTable(lines.joined(separator: "\n"), now: Date("2027-01-20T12:00:00Z", strategy: .iso8601))
    }

    private func steps(_ lines: [String]) throws -> [String] { try table(lines).rows[0].steps.map(KeyTerm.json) }

    @Test func theKeyGoesThroughItsPlansFromZero() throws {
        let table: KeyTable = try table([Self.heading] + Self.rows)
        #expect(
            KeyTable.json(table.rows[...])
                == #"{"keys":{"a":[{"used":{"month":0,"day":0}},"#
                + #"{"plan":"pro","used":{"month":4600},"overage":{"month":0}},"#
                + #"{"plan":"staff","used":{"month":4630,"day":4},"overage":{"month":0,"day":0}},"#
                + #"{"plan":"free","used":{"month":4637,"day":11},"overage":{"month":0,"day":0}},"#
                + #"{"plan":"pro","used":{"month":5037},"overage":{"month":400}},"#
                + #"{"plan":"staff","used":{"month":5037,"day":11},"overage":{"month":400,"day":0}},"#
                + #"{"plan":"free","used":{"month":5037,"day":11},"overage":{"month":400,"day":0}}]}}"#)
        #expect(Set(table.firstOfPlans.map(\.plan)) == ["pro", "staff", "free"] && table.columns.others.isEmpty)
    }

    @Test func theOrderOfTheRowsDoesNotMatter() throws {
        let orders: [[String]] = [Self.rows, Self.rows.reversed(), Self.rows.sorted(), Self.rows + Self.rows]
        let steps: [[Set<KeyRequest.Action>]] = try orders.map { rows in
            try table([Self.heading] + rows).rows[0].steps.map { Set($0) }
        }
        #expect(steps[0].count == 7 && Set(steps).count == 1)
    }

    @Test func theCalendarComesFirstAndOtherTermsLast() throws {
        let found = try steps([
            "key,plan,per,start,end,used,startDay,cap,credits", "a,,month,1/17/2027,1/18/2027,5,17,90,300",
            "a,pro,month,1/17/2027,2/17/2027,0,17,90,",
        ])
        #expect(
            found == [
                #"{"startDay":17,"used":{"month":0}}"#, #"{"plan":null,"used":{"month":5}}"#,
                #"{"plan":"pro","cap":90,"credits":300,"used":{"month":5}}"#,
            ])
    }

    @Test func withoutPlansTheRowsAreAddedUp() throws {
        let rows = Self.rows.map { $0.replacing(/,[a-z]+/, with: "", maxReplacements: 1) }
        #expect(
            try steps(["key,per,start,end,used,overage"] + rows) == [
                #"{"used":{"month":5037,"day":11},"overage":{"month":400,"day":0}}"#
            ])
    }

    @Test(arguments: [
        ("a,pro,month,2026-12-01,2027-01-01,9,0", "has ended"), ("b,pro,month,2027-01-01,2027-01-05,9,0", "has ended"),
        ("a,pro,month,,2027-01-05,9,0", "has ended"), ("a,pro,month,2027-01-01,2027-01-06,9,0", "another usage"),
    ])
    func aRowOfNoOpenWindowIsRefused(row: String, message: String) throws {
        let fault = try #require(throws: CSVReader.Fault.self) { try table([Self.heading] + Self.rows + [row]) }
        #expect(fault.line == 7 && fault.message.contains(message), "\(fault)")
    }
}
