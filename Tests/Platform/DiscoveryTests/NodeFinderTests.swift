import Foundation
import Logging
import MillraceBasics
import NIOCore
import NIOPosix
import Testing

@testable import MillraceDiscovery

@Suite("Finding nodes again and again")
struct NodeFinderTests {
    private let loop = MultiThreadedEventLoopGroup.singleton.next()

    private func addresses(_ finder: NIOLoopBound<NodeFinder>) async throws -> [String] {
        try await loop.flatSubmit { finder.value.refresh() }.get()
        return try await loop.submit { finder.value.addresses.map(\.description) }.get()
    }

    @Test("A file is read each time; while it is broken, the nodes that it had stay")
    func file() async throws {
        let path = FileManager.default.temporaryDirectory.appendingPathComponent("millrace-nodes-\(UUID())").path
        defer { try? FileManager.default.removeItem(atPath: path) }
        func write(_ text: String) throws { try Data(text.utf8).write(to: URL(fileURLWithPath: path)) }
        let finder = try await loop.submit { [loop] in
            NIOLoopBound(NodeFinder(.file(path), loop: loop, logger: Logger(label: "test")), eventLoop: loop)
        }.get()
        #expect(try await addresses(finder).isEmpty)
        try write("# the first two\n10.0.0.1:7101\r\n10.0.0.2:7101 # new\n")
        #expect(try await addresses(finder) == ["10.0.0.1:7101", "10.0.0.2:7101"])
        try write("10.0.0.3")
        #expect(try await addresses(finder) == ["10.0.0.1:7101", "10.0.0.2:7101"])
        #expect(try await loop.submit { finder.value.trouble != nil }.get())
        try write("10.0.0.3:7101")
        #expect(try await addresses(finder) == ["10.0.0.3:7101"])
    }
}
