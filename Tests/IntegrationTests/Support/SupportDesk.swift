import Foundation
import TestSupport
import Testing

/// One node whose days a test can skip, and what support staff do on its page. It begins at noon on 15 June 2027.
final class SupportDesk {
    let node: ClusterHarness.Node
    /// ``FakeWallClock`` would not do: under libfaketime, the node's timer for the page's events never fires.
    private let machine: FaultyMachine
    private var secondsAhead: Int

    private init(node: ClusterHarness.Node, machine: FaultyMachine, secondsAhead: Int) {
        (self.node, self.machine, self.secondsAhead) = (node, machine, secondsAhead)
    }

    static func run(rules: String, _ body: (SupportDesk) throws -> Void) throws {
        let machine = try FaultyMachine()
        let secondsAhead: Int = 1_813_060_800 - Int(Date().timeIntervalSince1970)
        try machine.setClock(aheadBy: secondsAhead)
        try ClusterHarness.run(nodes: 1, prepare: { $0.program = machine.program }) { cluster in
            try cluster.apply(rules)
            try body(SupportDesk(node: cluster.nodes[0], machine: machine, secondsAhead: secondsAhead))
        }
    }

    /// Opens the page at a place such as `#key=ann`.
    func open(_ place: String, _ body: (Browser) throws -> Void) throws {
        try Browser.open("http://127.0.0.1:\(node.httpPort)/\(place)", body)
    }

    /// Calls the API under a user's name, and throws unless that succeeds.
    func send(_ line: String, _ body: String, by user: String = "billing") throws {
        let answer: HTTPAnswer = try HTTPCall.send(
            line, port: node.httpPort, headers: ["Millrace-User": user], body: body)
        try #require(answer.status == 200, "\(line): \(answer)")
    }

    func spend(_ cost: Int, of key: String, in rule: String = "api") throws {
        try send("POST /v1/charge", #"{"rule":"\#(rule)","key":"\#(key)","cost":\#(cost)}"#)
    }

    /// The state of a key, as the API has it.
    func state(of key: String, in rule: String = "api") throws -> [String: Any] {
        try node.get("/v1/rules/\(rule)/keys/\(key)").json
    }

    /// The cluster follows wall clocks that jump by up to two days, so this moves them one day at a time.
    func skip(days: Int) throws {
        for _ in 0..<days {
            secondsAhead += 86_400
            try machine.setClock(aheadBy: secondsAhead)
            let now: Int = Int(Date().timeIntervalSince1970) + secondsAhead
            let isFollowed: Bool = try eventually(within: 30, every: 0.05) {
                (try node.get("/v1/clock").json["timeMs"] as? Int ?? 0) / 1_000 > now - 60
            }
            try #require(isFollowed, "the cluster's clock has not followed the wall clock")
        }
    }
}

extension Browser {
    /// Opens the dialog of a button such as `Plan: Change`, and fills in fields by their names. In a choice, the text
    /// is the beginning of an option.
    func edit(_ button: String, _ fields: KeyValuePairs<String, String> = [:]) throws {
        let selector: String = "[aria-label=\"\(button)\"]"
        try wait(for: "", in: selector)
        try click(selector)
        for (name, text) in fields {
            _ = try run("const field = $('field-\(name)'); if (!field.options) field.value = ''")
            try type(text, into: "#field-\(name)")
        }
    }

    /// Sends the open dialog, and waits for its result.
    func submit(expecting result: String) throws {
        try click("#editor-submit")
        try wait(for: result, in: "#key-result")
        try #require(try eventually(within: 20) { try run("return $('editor').open") as? Bool == false })
    }
}
