import MillraceNodeRuntime
import Testing

@testable import MillraceServer

/// What a node reads about its machine.
struct MachineTests {
    private let version2 = "30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"

    private func limit(groups: String, mounts: String, _ limits: [String: String]) -> Int? {
        var files: [String: String] = ["/proc/self/cgroup": groups, "/proc/self/mountinfo": mounts]
        for (path, limit) in limits { files["/sys/fs/cgroup/" + path] = limit + "\n" }
        return AvailableMemory.limitOfControlGroups { files[$0] }
    }

    @Test func theSmallestLimitAmongTheParentsCounts() {
        var limits = ["a/b:c/memory.max": "max", "a/memory.max": "2000", "other/memory.max": "1"]
        #expect(limit(groups: "0::/a/b:c\n", mounts: version2, limits) == 2_000)
        limits["a/b:c/memory.max"] = "1000"
        #expect(limit(groups: "0::/a/b:c\n", mounts: version2, limits) == 1_000)
    }

    @Test func theLimitForThrottlingCounts() {
        #expect(limit(groups: "0::/a\n", mounts: version2, ["a/memory.max": "max", "a/memory.high": "700"]) == 700)
        #expect(limit(groups: "0::/a\n", mounts: version2, ["memory.max": "600", "a/memory.high": "700"]) == 600)
    }

    @Test func aContainerSeesItsOwnGroupAtTheTop() {
        #expect(limit(groups: "0::/\n", mounts: version2, ["memory.max": "3000"]) == 3_000)
        let mounts = """
            35 30 0:31 /docker/1f /sys/fs/cgroup/cpu ro - cgroup cgroup rw,cpu,cpuacct
            36 30 0:32 /docker/1f /sys/fs/cgroup/memory ro master:9 - cgroup cgroup rw,memory
            """
        let limits = [
            "memory/memory.limit_in_bytes": "4000", "memory/job/memory.limit_in_bytes": "500",
            "cpu/memory.limit_in_bytes": "1",
        ]
        #expect(limit(groups: "5:cpu,cpuacct:/docker/1f/job\n4:memory:/docker/1f\n", mounts: mounts, limits) == 4_000)
        #expect(limit(groups: "4:memory:/docker/1f/job\n0::/\n", mounts: mounts, limits) == 500)
    }

    @Test func withoutALimitThereIsNone() {
        #expect(limit(groups: "0::/a\n", mounts: version2, ["a/memory.max": "max"]) == nil)
        #expect(limit(groups: "::\n:\n", mounts: "-\n1 2 3 4 5 6 - cgroup\n" + version2, [:]) == nil)
        #expect(AvailableMemory.limitOfControlGroups { _ in nil } == nil)
    }

    @Test func aBootHasANumberOnlyIfTheKernelNamesIt() {
        #expect(MachineTime.boot(fromID: "00000000-0000-00f0-0000-00000000000f\n") == 0xff)
        for text in ["", "\n", "1234", String(repeating: "x", count: 32)] {
            #expect(MachineTime.boot(fromID: text) == 0)
        }
    }
}
