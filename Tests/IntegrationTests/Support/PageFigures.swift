import Foundation

/// The figures of the page about one rule with one busy key, beside those that another reader gets from the API.
struct PageFigures {
    let shown: [Double]
    let expected: [Double]

    init(in browser: Browser, port: Int) throws {
        let traffic = try PageFigures.traffic(port: port)
        let cells = "#requests, #refused, #errors, #rules td.n, #keys td.n"
        let script = "return [...document.querySelectorAll('\(cells)')].map(cell => cell.textContent).join(' ')"
        shown = (try browser.run(script) as? String ?? "").split { " /".contains($0) }.compactMap { Double($0) }
        func figures(_ list: String, _ names: String...) -> [Double] {
            names.map { ((traffic[list] as? [[String: Any]])?.first?[$0] as? NSNumber)?.doubleValue ?? .nan }
        }
        let rule = figures("rules", "allowedPerSecond", "limitedPerSecond", "unavailablePerSecond")
        let key = figures("keys", "admittedPerSecond", "refusedPerSecond", "tokens", "limit")
        expected = [rule.reduce(0, +), rule[1], rule[2]] + rule + key
    }

    /// Whether they are equal but for rounding, at a time when most requests are refused and some are not.
    var agree: Bool {
        (0.55...0.95).contains(expected[1] / expected[0]) && shown.elementsEqual(expected) { abs($0 - $1) <= 0.7 }
    }

    private static func traffic(port: Int) throws -> [String: Any] {
        let socket = try Socket(port: port)
        try socket.write(Array("GET /v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8))
        var bytes: [UInt8] = []
        while try socket.read(into: &bytes) {
            guard let event = String(decoding: bytes, as: UTF8.self).firstMatch(of: /event: traffic\ndata: (.*)\n/)
            else { continue }
            return try JSONSerialization.jsonObject(with: Data(event.1.utf8)) as? [String: Any] ?? [:]
        }
        throw HarnessError("the node has sent no traffic")
    }
}
