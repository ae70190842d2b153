import MillraceConnections
import MillraceLimiterCore
import MillraceObservations
import Testing

@testable import MillraceServer

struct MetricsTextTests {
    @Test("The lines of a metric stand together")
    func groups() {
        var metrics = MetricsText()
        for name in ["b", "a", "b"] { metrics.gauge(name, "Help.", 1) }
        #expect(metrics.text == "# HELP b Help.\n# TYPE b gauge\nb 1\nb 1\n# HELP a Help.\n# TYPE a gauge\na 1\n")
    }

    @Test("A histogram tells durations apart that are 1 % from the end of a bucket")
    func histogram() {
        var latencies = Latencies()
        latencies.add(247_500_000, count: 2)
        latencies.add(252_500_000, count: 2)
        latencies.add(100_000_000_000, count: 1)
        var metrics = MetricsText()
        metrics.histogram("h", "Help.", latencies)
        let lines = metrics.text.split(separator: "\n").map(String.init)
        for (end, count) in [("0.1", 0), ("0.25", 2), ("0.5", 4), ("5.0", 4), ("+Inf", 5)] {
            #expect(lines.contains("h_bucket{le=\"\(end)\"} \(count)"))
        }
        #expect(lines.suffix(2) == ["h_sum 101.0", "h_count 5"])
    }

    @Test("The summary for other nodes has every duration, however extreme")
    func summary() {
        var (latencies, expected) = (Latencies(), DurationHistogram())
        for duration: Int64 in [.min, 0, 1_060, 2_100_000, 700_000_000, .max] {
            latencies.add(duration, count: 1 << 40)
            expected.add(duration, count: 1 << 40)
        }
        #expect(latencies.summary == expected)
    }

    @Test("A rule in use has a series for refusals before its first one")
    func zeros() {
        var metrics = MetricsText()
        let traffic = TrafficFigures(
            asked: [("api", RuleDecisions(allowed: 1))], smallestShares: [], delays: Latencies(), widestBracket: 0)
        metrics.add(traffic, inPlace: [], overloads: ["flooded": 3])
        #expect(metrics.text.contains(#"millrace_rejected_total{rule="api",reason="overloaded"} 0"#))
        #expect(metrics.text.contains(#"millrace_rejected_total{rule="flooded",reason="overloaded"} 3"#))
        #expect(metrics.text.contains(#"millrace_decisions_total{rule="api",outcome="limited",by="node"} 0"#))
        #expect(metrics.text.contains(#"millrace_client_tokens_total{rule="api"} 0"#))
    }

    @Test("The callers' mistakes have their series from the start, under one heading with overload")
    func mistakes() {
        var metrics = MetricsText()
        let rejected = RejectedCalls()
        rejected.add(.unknownRule, at: .http, RejectedCalls.Call(error: "", token: nil, address: nil))
        let traffic = TrafficFigures(asked: [], smallestShares: [], delays: Latencies(), widestBracket: 0)
        metrics.add(traffic, inPlace: [], overloads: ["api": 3])
        metrics.add(rejected)
        let expected: String = """
            # TYPE millrace_rejected_total counter
            millrace_rejected_total{rule="api",reason="overloaded"} 3
            millrace_rejected_total{reason="unknown_rule"} 1
            millrace_rejected_total{reason="access_token"} 0
            millrace_rejected_total{reason="invalid_input"} 0

            """
        #expect(metrics.text.contains(expected))
    }
}
