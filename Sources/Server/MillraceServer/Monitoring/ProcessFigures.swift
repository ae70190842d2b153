import Foundation
import MillraceSystemCalls

/// The `process_*` metrics that Prometheus' own libraries export, so that the usual dashboards work.
struct ProcessFigures {
    /// When its node was made, which is a moment after the process has started.
    private let start: Date = Date()

    func add(to metrics: inout MetricsText, maximumFiles: Int) {
        // POSIX counts `clock` in microseconds.
        let seconds: Double = Double(clock()) / 1e6
        metrics.counter("process_cpu_seconds_total", "User and system processor time.", seconds)
        metrics.gauge(
            "process_start_time_seconds", "When the process started, in Unix time.", Int64(start.timeIntervalSince1970))
        metrics.gauge("process_max_fds", "The limit of open file descriptors.", maximumFiles)
        if let files = try? FileManager.default.contentsOfDirectory(atPath: "/dev/fd") {
            metrics.gauge("process_open_fds", "Open file descriptors.", files.count)
        }
        // Only Linux has this file.
        let pages: [Int] = SmallFile.text("/proc/self/statm")?.split(separator: " ").compactMap { Int($0) } ?? []
        guard pages.count >= 2 else { return }
        metrics.gauge("process_virtual_memory_bytes", "The size of the address space.", pages[0] * Int(getpagesize()))
        metrics.gauge("process_resident_memory_bytes", "The memory in use.", pages[1] * Int(getpagesize()))
    }
}
