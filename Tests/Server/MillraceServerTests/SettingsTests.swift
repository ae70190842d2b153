import MillraceNodeRuntime
import Testing

@testable import MillraceServer

struct SettingsTests {
    private func options(_ settings: [String: String]) throws -> NodeOptions {
        var settings = settings
        settings["MILLRACE_DATA"] = "unused"
        return try Settings(configFile: nil, environment: settings).nodeOptions()
    }

    @Test("Without numbered members, the first nodes form the cluster, whatever the others' addresses are")
    func size() throws {
        for source in ["localhost:7101", "srv:_millrace._tcp.internal", "file:/etc/a=b"] {
            var settings = [
                "MILLRACE_CLUSTER": source, "MILLRACE_SIZE": "3", "MILLRACE_ADDRESS": "127.0.0.1:7101",
                "MILLRACE_NODE": "3",
            ]
            let founder = try options(settings)
            #expect(founder.founders == [1, 2, 3])
            #expect(founder.source.map { "\($0)" } == source && founder.members.isEmpty)
            settings["MILLRACE_NODE"] = "4"
            #expect(try options(settings).founders == [], "it joins the others")
        }
    }

    @Test func namesOfThePage() throws {
        var settings = ["MILLRACE_NODE": "1", "MILLRACE_CLUSTER": "1=127.0.0.1:7101"]
        settings["MILLRACE_HTTP_NAMES"] = "limits.example, node-1"
        #expect(try options(settings).httpNames == ["limits.example", "node-1"])
        for wrong in ["limits.example:8080", "*.example"] {
            settings["MILLRACE_HTTP_NAMES"] = wrong
            #expect(throws: StartFailure.self) { try options(settings) }
        }
    }

    @Test func memoryAndOutages() throws {
        var settings = ["MILLRACE_NODE": "1", "MILLRACE_CLUSTER": "1=127.0.0.1:7101"]
        let standard = try options(settings)
        #expect(standard.keyMemory == KeyMemory.standard() && standard.outageRefill == .always)
        settings["MILLRACE_KEY_MEMORY"] = "512MiB"
        settings["MILLRACE_OUTAGE_REFILL"] = "same-boot"
        let chosen = try options(settings)
        #expect(chosen.keyMemory == 512 << 20 && chosen.outageRefill == .sameBoot)
        for variable in ["MILLRACE_KEY_MEMORY", "MILLRACE_OUTAGE_REFILL"] {
            let failure = #expect(throws: StartFailure.self) { try options(settings.merging([variable: "off"]) { $1 }) }
            #expect(failure?.description.contains(variable) == true)
        }
    }

    @Test("Settings that do not say who forms the cluster are refused")
    func contradictions() throws {
        let node = ["MILLRACE_NODE": "1", "MILLRACE_ADDRESS": "127.0.0.1:7101"]
        let cases = [
            (["MILLRACE_CLUSTER": "localhost:7101"], "add --size"),
            (["MILLRACE_CLUSTER": "file:/etc/a=b"], "add --size"),
            (["MILLRACE_CLUSTER": "1=localhost:7101", "MILLRACE_SIZE": "1"], "omit --size"),
            (["MILLRACE_JOIN": "localhost:7101", "MILLRACE_SIZE": "3"], "omit it"),
            (["MILLRACE_CLUSTER": "localhost:7101", "MILLRACE_SIZE": "0"], "1 to 7 nodes"),
            (["MILLRACE_CLUSTER": "localhost:7101", "MILLRACE_SIZE": "8"], "1 to 7 nodes"),
        ]
        for (settings, mention) in cases {
            let failure = #expect(throws: StartFailure.self) {
                try options(node.merging(settings) { _, new in new })
            }
            #expect(failure?.description.contains(mention) == true, "\(settings): \(failure as Any)")
        }
    }
}
