import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// The example `docs/examples/replicated-store`, with real processes, files and `kill -9`.
    @Suite(.timeLimit(.minutes(5)))
    struct ReplicatedStoreTests {
        @Test("Every acknowledged write survives `kill -9` of any process, or of all at once", .long)
        func killedProcesses() throws {
            let cluster = try StoreCluster()
            defer { cluster.destroy() }
            for id in 1...3 { try cluster.start(id) }
            let client = try StoreClient(ports: cluster.ports)

            // More than a thousand entries, so that snapshots replace the beginning of the log.
            let (rounds, size) = (9, 120)
            for round in 0..<rounds {
                let writes = (0..<size).map { (key: "key-\(round)-\($0)", value: "\(round * $0)") }
                let victims = round % 3 == 2 ? [1, 2, 3] : [(round + round / 3) % 3 + 1]
                // Kill the process while some of the commands are in progress.
                client.send(writes.map { "set \($0.key) \($0.value)" }, to: round)
                for id in victims { cluster.kill(id) }
                for id in victims { try cluster.start(id) }
                let answers = try client.ask(
                    Dictionary(uniqueKeysWithValues: writes.map { ($0.key, "set \($0.key) \($0.value)") }))
                for write in writes { #expect(answers[write.key] == write.value) }
            }

            for id in 1...3 { cluster.kill(id) }
            for id in 1...3 { try cluster.start(id) }
            // Use a new socket, so that no late answer to a write can arrive there.
            let reader = try StoreClient(ports: cluster.ports)
            for round in 0..<rounds {
                let keys = (0..<size).map { "key-\(round)-\($0)" }
                let answers = try reader.ask(Dictionary(uniqueKeysWithValues: keys.map { ($0, "get \($0)") }))
                for (place, key) in keys.enumerated() { #expect(answers[key] == "\(round * place)", "\(key)") }
            }

            // A node that has lost its folder does not make a majority with one other node.
            for id in [2, 3] { cluster.kill(id) }
            try cluster.emptyFolder(of: 3)
            try cluster.start(3)
            let late = try StoreClient(ports: cluster.ports)
            #expect(throws: StoreClient.NoAnswer.self) { try late.ask(["key-1-1": "get key-1-1"], attempts: 12) }
            try cluster.start(2)
            #expect(try late.ask(["key-1-1": "get key-1-1"]) == ["key-1-1": "1"])
        }
    }
}

/// Three processes of the example, each with a folder of its own.
private final class StoreCluster {
    let ports: [Int]
    private let folder: TemporaryFolder
    private var processes: [Int: ChildProcess] = [:]

    init() throws {
        ports = try FreePorts.take(3)
        folder = try TemporaryFolder()
    }

    func start(_ id: Int) throws {
        let log = folder.file("\(id).log")
        processes[id] = try ChildProcess(
            Binary.path(of: "replicated-store"), ["\(id)", folder.file("\(id)")] + ports.map(String.init), output: log,
            errors: log)
    }

    /// Sends `kill -9` and waits for the end of the process.
    func kill(_ id: Int) {
        guard let process = processes.removeValue(forKey: id) else { return }
        process.destroy()
        // The signal must have ended the process, and not an error before it.
        #expect(process.ended == .signalled(SIGKILL), "\(Binary.text(of: folder.file("\(id).log")))")
    }

    func emptyFolder(of id: Int) throws { try FileManager.default.removeItem(atPath: folder.file("\(id)")) }

    func destroy() {
        for id in 1...3 { kill(id) }
    }
}

/// Asks one node after the other until one answers.
private struct StoreClient {
    struct NoAnswer: Error {}

    let ports: [Int]
    private let socket: UDPSocket

    init(ports: [Int]) throws {
        self.ports = ports
        socket = try UDPSocket()
    }

    func send(_ commands: [String], to node: Int) {
        for command in commands { socket.send(command, to: ports[node % ports.count]) }
    }

    /// Sends the commands, given by key, and returns the values that were answered.
    func ask(_ commands: [String: String], attempts: Int = 600) throws -> [String: String] {
        var answers: [String: String] = [:]
        for attempt in 0..<attempts {
            let open = commands.filter { answers[$0.key] == nil }
            if open.isEmpty { return answers }
            send(open.values.sorted(), to: attempt)
            while answers.count < commands.count, let answer = socket.receive() {
                let words = answer.split(whereSeparator: \.isWhitespace).map(String.init)
                // A late answer to an earlier question is about another key.
                if words.count == 3, commands[words[0]] != nil { answers[words[0]] = words[2] }
            }
        }
        throw NoAnswer()
    }
}

/// A socket that sends to ports on loopback.
private final class UDPSocket {
    struct Failure: Error {}

    private let descriptor: Int32

    init() throws {
        descriptor = socket(AF_INET, Int32(SOCK_DGRAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw Failure() }
        var timeout = timeval(tv_sec: 0, tv_usec: 200_000)
        setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
    }

    deinit { close(descriptor) }

    private static func loopback(port: Int) -> sockaddr_in {
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = in_port_t(port).bigEndian
        address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
        return address
    }

    func send(_ text: String, to port: Int) {
        var address = UDPSocket.loopback(port: port)
        let bytes = Array(text.utf8)
        withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                // It may get lost, as every datagram may.
                _ = sendto(descriptor, bytes, bytes.count, 0, $0, socklen_t(MemoryLayout<sockaddr_in>.size))
            }
        }
    }

    /// The next datagram, or nil if none comes within 0.2 seconds.
    func receive() -> String? {
        var bytes = [UInt8](repeating: 0, count: 2048)
        while true {
            let count = recv(descriptor, &bytes, bytes.count, 0)
            if count >= 0 { return String(decoding: bytes[..<count], as: UTF8.self) }
            // A killed node's port refuses what is sent to it, and the socket reports that here.
            guard errno == ECONNREFUSED || errno == EINTR else { return nil }
        }
    }
}
