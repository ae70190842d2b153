import MillraceAdminAPI
import MillraceLimiterCore
import MillraceTerminalOutput
import Testing

@testable import millrace

@Suite struct ScreenTests {
    private static func key(_ key: String, tokens: Int64, admitted: Double, refused: Double) -> HotKey {
        var key = HotKey(
            key: key, rule: "api", tokens: tokens, limit: 100, holders: 2,
            perSecond: (admitted: admitted, refused: refused))
        (key.range, key.owner) = (42, 3)
        return key
    }

    private static var screen: Screen {
        var screen = Screen()
        var status = ClusterStatus(node: 1, incarnation: 1, version: "0", health: "ok")
        status.leader = 2
        status.term = 7
        status.members = [
            .init(id: 1, address: "10.0.0.1:7101", role: "follower", reachable: true),
            .init(id: 2, address: "10.0.0.2:7101", role: "leader", reachable: true),
            .init(id: 3, address: "10.0.0.3:7101", role: "follower", reachable: false),
        ]
        status.ranges = (0..<64).map { .init(id: $0, owner: $0 % 4 == 3 ? nil : $0 % 4 + 1, epoch: 1) }
        status.commitIndex = 5
        status.clusterTimeMs = 1
        screen.cluster = status
        screen.traffic = TrafficReport(
            rules: [
                .init(
                    rule: "api", allowedPerSecond: 75, limitedPerSecond: 25, shadowedPerSecond: 0,
                    unavailablePerSecond: 0, inPlacePerSecond: 90)
            ], medianMs: 0, p99Ms: 1.25,
            keys: [
                key("busy", tokens: 90, admitted: 50, refused: 0), key("refused", tokens: 50, admitted: 1, refused: 25),
                key("scarce\u{1B}[2J\u{202E}\n", tokens: 0, admitted: 3, refused: 1),
            ], timeline: [.init(atMs: 3_723_000, text: "node 2 leads")])
        return screen
    }

    @Test("It shows the cluster and its traffic in 80 columns")
    func picture() {
        let lines = Self.screen.lines(columns: 80, rows: 24)
        let text = lines.joined(separator: "\n")
        #expect(lines.count <= 24 && lines.allSatisfy { $0.columns <= 80 }, "\(text)")
        #expect(lines[0] == "node 1: ok   leader 2, term 7")
        #expect(lines[1] == "100 requests/s, 25 % refused, 90 % in place, p50 <1 us, p99 1.3 ms")
        #expect(text.contains("10.0.0.3:7101  NOT REACHABLE, 16 ranges"))
        #expect(lines.contains { $0.split(separator: " ").joined(separator: " ") == "api busy 90/100 50 0 2 42 3" })
        #expect(text.contains("ranges 123?123?"))
        #expect(text.contains("01:02:03  node 2 leads"))
    }

    @Test("A cluster in danger says so first, and a key of a dead owner has no figures")
    func danger() throws {
        var screen = Self.screen
        let condition = ClusterCondition(of: try #require(screen.cluster), voters: [[1, 2, 3]])
        screen.cluster?.condition = condition
        screen.following = Following(rule: "api", key: "k")
        screen.following?.take(Self.key("k", tokens: 100, admitted: 0, refused: 0))
        let lines: [String] = screen.lines(columns: 80, rows: 24)
        #expect(condition.state == .atRisk && lines[0].hasPrefix(condition.title))
        #expect(lines.contains("  tokens unknown: the owner is not reachable"))
    }

    @Test("A rule that only counts its refusals is marked")
    func shadow() {
        var screen = Self.screen
        screen.traffic?.rules[0].shadowedPerSecond = 5
        #expect(screen.lines(columns: 80, rows: 24).contains { $0.hasPrefix("shadow: api") })
    }

    @Test("A rule that is tried stands below the one in force, with those whom it would refuse")
    func trials() throws {
        var screen = Self.screen
        screen.traffic?.rules.insert(
            .init(
                rule: "next", tries: "api", allowedPerSecond: 60, limitedPerSecond: 0, shadowedPerSecond: 40,
                unavailablePerSecond: 0, inPlacePerSecond: 90), at: 0)
        var key = Self.key("greedy\u{1B}", tokens: 0, admitted: 1, refused: 40)
        key.rule = "next"
        screen.traffic?.trialKeys = [key]
        let lines = screen.lines(columns: 80, rows: 40)
        let at = try #require(lines.firstIndex { $0.hasPrefix("api") })
        #expect(lines[at + 1].hasPrefix("  tried: next") && lines[at + 1].contains(" 40 "))
        #expect(lines[at + 2] == #"    would refuse greedy\u{1b} (40/s)"#)
        // Nobody has sent these requests twice.
        #expect(lines[1].hasPrefix("100 requests/s, 25 % refused"))
    }

    @Test("On a full screen, trials and rules that refuse come first, and the rest is counted")
    func crowded() {
        func rule(_ name: String, tries: String? = nil, allowed: Double, limited: Double = 0) -> TrafficReport.Rule {
            .init(
                rule: name, tries: tries, allowedPerSecond: allowed, limitedPerSecond: limited, shadowedPerSecond: 0,
                unavailablePerSecond: 0, inPlacePerSecond: 0)
        }
        var screen = Self.screen
        screen.traffic?.rules = (0..<10).map { rule("busy-\($0)", allowed: 1_000) }
        screen.traffic?.rules += [
            rule("old", allowed: 5), rule("api", tries: "old", allowed: 4), rule("shut", allowed: 0, limited: 1),
        ]
        screen.traffic?.trialKeys = [Self.key("greedy", tokens: 0, admitted: 4, refused: 1)]
        screen.traffic?.keys = (0..<32).map { Self.key("k\($0)", tokens: 1, admitted: 1, refused: 0) }
        let lines = screen.lines(columns: 80, rows: 24)
        let words = lines.map { $0.split(separator: " ").joined(separator: " ") }
        #expect(lines.count == 24)
        let starts = [
            "requests requests requests", "RULE", "shut", "old", "tried: api", "would refuse greedy", "busy-0",
            "busy-1",
            "busy-2", "… 7 more rules", "tokens tokens requests", "KEY", "api k0", "api k1", "api k2", "… 29 more keys",
            "01:02:03", "q quit",
        ]
        for (line, start) in zip(words.dropFirst(6), starts) { #expect(line.hasPrefix(start)) }
        for rows in 0..<60 { #expect(screen.lines(columns: 80, rows: rows).count <= rows) }
    }

    @Test("It follows the first key of the list, or one that is typed")
    func following() {
        var screen = Self.screen
        screen.cluster?.members[2].reachable = true
        func press(_ text: String) -> [String] {
            for byte in text.utf8 { _ = screen.press(byte) }
            return screen.lines(columns: 80, rows: 24)
        }
        #expect(press("sf\r").contains("following api refused"))
        screen.following?.take(Self.key("refused", tokens: 50, admitted: 1, refused: 25))
        #expect(press("f\r").contains("  50 of 100 tokens left, 1 admitted/s; 25 requests refused/s; holders: 2"))
        #expect(press("").contains("following api refused (range 42, node 3)"))
        #expect(press("fq <b>éé\u{7F}\r").contains("following q <b>é"))
        #expect(screen.following?.subject == Following(rule: "q", key: "<b>é").subject)
        screen.following?.take(Following.Unknown(reason: "no rule\u{1B}"))
        #expect(press("").contains(#"  no rule\u{1b}"#))
        _ = press("fa " + String(repeating: "x", count: Screen.maximumTypedKey) + "\r")
        #expect(screen.following?.key.count == Screen.maximumTypedKey - 2)
        _ = press("\u{1B}")
        #expect(screen.following == nil)
    }

    @Test("Old figures do not pass for live ones")
    func stale() {
        var screen = Self.screen
        screen.problem = "the node has stopped"
        #expect(screen.lines(columns: 80, rows: 24)[0] == "no live data: the node has stopped")
    }

    @Test("No key can send commands to the terminal", arguments: [(80, 24), (20, 10), (200, 60)])
    func escapes(columns: Int, rows: Int) {
        let lines = Self.screen.lines(columns: columns, rows: rows) + [Self.screen.summary]
        for line in lines {
            #expect(line.unicodeScalars.allSatisfy { $0.value >= 0x20 && $0.value != 0x7F && $0.value != 0x202E })
        }
        #expect("\u{1B}[2J\n".visible == "\\u{1b}[2J\\u{a}")
    }

    @Test("Keys on the keyboard sort and filter")
    func keyboard() {
        var screen = Self.screen
        func first(_ screen: Screen) -> Substring? {
            let lines = screen.lines(columns: 80, rows: 40)
            return lines.firstIndex { $0.hasPrefix("KEY") }.map { lines[$0 + 1].split(separator: " ")[1] }
        }
        #expect(first(screen) == "busy")
        #expect(screen.press(UInt8(ascii: "s")) == .redraw && first(screen) == "refused")
        #expect(screen.press(UInt8(ascii: "s")) == .redraw && first(screen)?.hasPrefix("scarce") == true)
        for byte in "/BUsq".utf8 { #expect(screen.press(byte) == .redraw) }
        #expect(screen.press(127) == .redraw && screen.press(13) == .redraw)
        #expect(screen.filter == "BUs" && first(screen) == "busy")
        #expect(screen.press(27) == .redraw && screen.filter.isEmpty)
        #expect(screen.press(UInt8(ascii: "q")) == .quit && screen.press(3) == .quit)
        _ = screen.press(UInt8(ascii: "/"))
        for _ in 0...Screen.maximumFilter { _ = screen.press(UInt8(ascii: "x")) }
        #expect(screen.filter.count == Screen.maximumFilter)
    }

    @Test("Wide characters take two columns, and cut text fits")
    func columns() {
        #expect("日本".columns == 4 && "e\u{301}".columns == 1)
        #expect("日本語".fitted(to: 4) == "日… " && "ab".fitted(to: 4, right: true) == "  ab")
        #expect("⌚✅⭐".columns == 6)
        for width in 0..<9 { #expect("a日本語b".fitted(to: width).columns == width) }
    }

    @Test(
        "Numbers stay short",
        arguments: [
            (0, "0"), (0.04, "0.0"), (9.94, "9.9"), (9.96, "10"), (9_999, "9999"), (12_345, "12k"),
            (2_500_000, "3M"), (7e9, "7G"),
        ])
    func numbers(number: Double, text: String) { #expect(Screen.count(number) == text) }
}
