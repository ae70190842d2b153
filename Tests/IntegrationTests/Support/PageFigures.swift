import Foundation

/// The figures of the page about one rule with one busy key, beside those that another reader gets from the API.
struct PageFigures {
    let shown: [Double]
    let expected: [Double]

    init(in browser: Browser, port: Int) throws {
        let lists = try PageFigures.lists(port: port)
        let cells = "#requests, #refused, #errors, #rules td.n, #keys td.n"
        let script = "return [...document.querySelectorAll('\(cells)')].map(cell => cell.textContent).join(' ')"
        shown = (try browser.run(script) as? String ?? "").split { " /".contains($0) }.compactMap { Double($0) }
        func figures(_ list: String, _ names: String...) -> [Double] {
            let rows = lists[list] as? [[String: Any]]
            return names.map { ((list == "samples" ? rows?.last : rows?.first)?[$0] as? NSNumber)?.doubleValue ?? .nan }
        }
        // The totals are the last sample of the history, which may be a second behind the tables.
        let totals = figures("samples", "allowedPerSecond", "limitedPerSecond", "unavailablePerSecond")
        let rule = figures("rules", "allowedPerSecond", "limitedPerSecond", "unavailablePerSecond")
        let key = figures("keys", "admittedPerSecond", "refusedPerSecond", "tokens", "limit")
        expected = [totals.reduce(0, +), totals[1], totals[2]] + rule + key
    }

    /// Whether they are equal but for rounding, at a time when most requests are refused and some are not.
    var agree: Bool {
        [expected[1] / expected[0], expected[4] / (expected[3] + expected[4])].allSatisfy((0.55...0.95).contains)
            && shown.elementsEqual(expected) { abs($0 - $1) <= 0.7 }
    }

    /// The fields of the first events about the history and the traffic.
    private static func lists(port: Int) throws -> [String: Any] {
        let socket = try Socket(port: port)
        try socket.write(Array("GET /v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8))
        var bytes: [UInt8] = []
        while try socket.read(into: &bytes) {
            let events = String(decoding: bytes, as: UTF8.self).matches(of: /event: (\w+)\ndata: (.*)\n/)
            let wanted = ["history", "traffic"].compactMap { name in events.first { $0.1 == name } }
            guard wanted.count == 2 else { continue }
            return try wanted.reduce(into: [:]) { fields, event in
                fields.merge(try JSONSerialization.jsonObject(with: Data(event.2.utf8)) as? [String: Any] ?? [:]) { $1 }
            }
        }
        throw HarnessError("the node has sent no history or no traffic")
    }
}
