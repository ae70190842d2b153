/// How long callers have waited in one round, from sending a request, a batch or a pipeline to its last answer.
struct Latency: Sendable {
    /// In milliseconds.
    let median: Double
    let p99: Double
}

extension Latency {
    /// The figures are NaN if there are no times.
    init(of times: [Duration]) {
        let sorted: [Double] = times.map { (time: Duration) -> Double in time / Duration.milliseconds(1) }.sorted()
        func percentile(_ percent: Int) -> Double { sorted.isEmpty ? Double.nan : sorted[sorted.count * percent / 100] }
        self.init(median: percentile(50), p99: percentile(99))
    }
}
