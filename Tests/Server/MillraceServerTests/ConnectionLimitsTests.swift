import Glibc
import MillraceBasics
import Testing

@testable import MillraceServer

struct ConnectionLimitsTests {
    @Test(
        "All connections together never take the descriptors that the node keeps for itself",
        arguments: [160, 200, 1_024, 4_096, 65_536])
    func together(files: Int) {
        let limits = ConnectionLimits(files: files)
        let all = [limits.applications, limits.refusals, limits.clients, limits.handshakes, limits.handshakes]
        #expect(all.allSatisfy { $0 > 0 })
        #expect(all.reduce(0, +) <= files - ConnectionLimits.reservedFiles)
    }

    @Test("With enough descriptors, the usual limits apply")
    func plenty() {
        let limits = ConnectionLimits(files: 1 << 20)
        #expect(limits.applications == 10_000 && limits.refusals == 256 && limits.handshakes == 256)
    }

    @Test("A node refuses to start with fewer descriptors than it needs, and says what to do")
    func tooFew() throws {
        var options = try NodeOptions(
            node: 1, members: [Member(id: 1, address: Address(host: "127.0.0.1", port: 7101))], dataFolder: "unused")
        options.maximumFiles = ConnectionLimits.minimumFiles
        try options.validate()
        options.maximumFiles -= 1
        let failure = #expect(throws: StartFailure.self) { try options.validate() }
        #expect(failure?.code == .configuration)
        #expect(failure?.description.contains("ulimit -n") == true)
    }

    @Test("The soft limit of open files is raised to the hard one")
    func raised() async {
        // This runs in a process of its own, because the limit applies to a whole process.
        await #expect(processExitsWith: .success) {
            let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
            var limit = rlimit()
            try #require(getrlimit(resource, &limit) == 0)
            limit.rlim_max = min(limit.rlim_max, 500)
            limit.rlim_cur = 100
            try #require(setrlimit(resource, &limit) == 0)
            try #require(OpenFileLimit.raise() == Int(limit.rlim_max))
            try #require(getrlimit(resource, &limit) == 0 && limit.rlim_cur == limit.rlim_max)
        }
    }
}
