import MillraceNodeRuntime
import Testing

@testable import MillraceServer

struct KeyMemoryTests {
    private func bytes(_ text: String) throws(StartFailure) -> Int {
        try KeyMemory.bytes(text, available: 16 << 30, source: "--key-memory")
    }

    @Test func sizesAsPeopleTypeThem() throws {
        for text in ["4GiB", "4G", "4gb", "4Gi", " 4 GB ", "4096m", "4194304K", "4294967296", "25%", "25 %", "4.0g"] {
            #expect(try bytes(text) == 4 << 30, "\(text)")
        }
        #expect(try bytes("1.5GiB") == 1_536 << 20)
        #expect(try bytes("1TiB") == 1 << 40)
        #expect(try bytes("100%") == 16 << 30)
        #expect(try bytes("2MiB") == KeyMemory.minimum)
    }

    @Test func wrongSizesSayWhatToWrite() {
        let notSizes: [String] = ["", "GiB", "-1G", "1e9", "4 gigs", "1.2.3G", "nan", "inf", "٤G", "1 0G", "1,5G", "%"]
        let cases: [(text: String, mention: String)] =
            notSizes.map { ($0, "such as 512MiB") } + [
                ("512", "add a unit"), ("2097151b", "at least 2 MiB"), ("0%", "at least 2 MiB"),
                ("100.1%", "at most 100%"), ("8388608T", "more than any machine"),
                (String(repeating: "9", count: 400), "more than any machine"),
            ]
        for (text, mention) in cases {
            let message: String = #expect(throws: StartFailure.self) { try bytes(text) }?.description ?? ""
            #expect(message.contains("--key-memory") && message.contains(mention), "\(text): \(message)")
        }
    }

    @Test func halfOf6GiBHoldsTwentyMillionKeys() throws {
        let half: Int = try KeyMemory.bytes("50%", available: 6 << 30, source: "")
        #expect(NodeConfiguration.quietKeys(in: half) >= 20_000_000)
    }

    @Test func theNodesOfOneProcessShareTheDefault() {
        #expect(KeyMemory.standard() == AvailableMemory.bytes / 2)
        #expect(KeyMemory.standard(nodes: 5) == AvailableMemory.bytes / 10)
        #expect(KeyMemory.standard(nodes: .max) == KeyMemory.minimum)
    }
}
