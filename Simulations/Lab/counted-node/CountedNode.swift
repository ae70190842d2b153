import Foundation
import Logging
import MillraceBasics
import MillraceServer
import NIOCore
import NIOPosix
import ServiceLifecycle

/// A cluster of one node, whose front ends `.ci/instructions` counts. It runs until it is killed.
///
/// `millrace serve` cannot take its place: valgrind 3.19 crashes in the `sigsuspend` of any asynchronous `main`.
@main
struct CountedNode {
    static func main() throws {
        let words: [String] = Array(CommandLine.arguments.dropFirst())
        let ports: [Int] = words.dropFirst(2).compactMap { Int($0) }
        guard words.count == 6, ports.count == 4 else {
            return print("usage: counted-node DATA RULES PEER-PORT RESP-PORT HTTP-PORT GRPC-PORT")
        }
        let addresses: [Address] = ports.map { Address(host: "127.0.0.1", port: $0) }
        var options = try NodeOptions(node: 1, members: [Member(id: 1, address: addresses[0])], dataFolder: words[0])
        options.rulesPaths = [words[1]]
        options.resp = addresses[1]
        options.http = addresses[2]
        options.grpc = addresses[3]
        let logger = Logger(label: "millrace")
        let node: Node = try Node(
            options, group: MultiThreadedEventLoopGroup(numberOfThreads: 1), logger: logger,
            onFatal: { (failure: StartFailure) in CountedNode.end(with: failure) })
        Task.detached {
            do { try await ServiceGroup(services: [node], logger: logger).run() } catch { CountedNode.end(with: error) }
        }
        while true { Thread.sleep(forTimeInterval: 3_600) }
    }

    private static func end(with error: any Error) {
        FileHandle.standardError.write(Data("error: \(error)\n".utf8))
        _exit(1)
    }
}
