import Foundation
import MillraceBasics
import MillraceRuleFiles
import MillraceServer
import NIOCore
import NIOHTTP1
import NIOSSL

/// Talks to a node's HTTP front end for the commands that look at a cluster or change its rules.
///
/// Of several nodes, it takes the first that is ready, or else the first that answers. It chooses before it sends a
/// request, and sends one twice only if the caller asks for that: a change whose answer is lost may have happened.
struct HTTPClient {
    let nodes: [NodeURL]
    /// The flag or variable that names the nodes.
    let source: String
    /// The file with the authority of the nodes' certificates; nil if the system knows it.
    let authority: String?
    /// How long ``send(_:_:body:type:id:)`` waits for an answer.
    var patience: TimeAmount = HTTPClient.timeout
    /// The key that its requests are about.
    private var key: [UInt8]?
    private let token: String?
    private var tls: TLSConfiguration = .makeClientConfiguration()

    /// The maximum time for an answer, and for a node to start.
    private static let timeout: TimeAmount = .seconds(10)
    /// How long one of several nodes has to say whether it is ready.
    private static let choiceTimeout: TimeAmount = .seconds(2)
    /// The maximum size of an answer, in bytes.
    private static let maximumAnswer: Int = 512 << 20

    /// The nodes in `text`. The token comes from `MILLRACE_TOKEN`, and the authority from `MILLRACE_TLS_CA`.
    init(_ text: String) throws(StartFailure) {
        let environment: [String: String] = ProcessInfo.processInfo.environment
        let fallback: (text: String, source: String) = Target.nodes(given: [], environment: environment)
        source = text == fallback.text ? fallback.source : "--http"
        nodes = try NodeURL.list(text, source: source)
        // A token that comes from a file may have its line break.
        token = environment["MILLRACE_TOKEN"].map { $0.trimmingCharacters(in: .newlines) }.flatMap {
            $0.isEmpty ? nil : $0
        }
        authority = environment["MILLRACE_TLS_CA"].flatMap { $0.isEmpty ? nil : $0 }
        tls.minimumTLSVersion = .tlsv12
        if let authority, nodes.contains(where: \.isSecure) { tls.trustRoots = try HTTPClient.roots(in: authority) }
    }

    /// A client whose requests name this key. It may be a credential, so it goes into a header field and into no URL.
    func about(_ key: [UInt8]?) -> HTTPClient {
        var client: HTTPClient = self
        client.key = key
        return client
    }

    private static func roots(in path: String) throws(StartFailure) -> NIOSSLTrustRoots {
        if TextFile.isFolder(path) { return .file(path) }
        let file: TextFile
        do { file = try TextFile(reading: path) } catch { throw StartFailure(.failed, "MILLRACE_TLS_CA: \(error)") }
        guard let roots = try? NIOSSLCertificate.fromPEMBytes(Array(file.text.utf8)), !roots.isEmpty else {
            throw StartFailure(.failed, "MILLRACE_TLS_CA: '\(path)' has no certificate: name the authority's PEM file")
        }
        return .certificates(roots)
    }

    struct Answer {
        /// Which of the nodes has answered.
        var node: NodeURL
        var status: Int
        var body: Data
        var headers = HTTPHeaders()
    }

    /// Returns the body of a successful answer. Otherwise throws an error that says what to do.
    func get(_ method: String, _ path: String, body: Data? = nil, type: String = "application/json") async throws
        -> Data
    {
        try await answer(method, path, body: body, type: type).body
    }

    /// Like ``get(_:_:body:type:)``, with the node that has answered.
    func answer(_ method: String, _ path: String, body: Data? = nil, type: String = "application/json") async throws
        -> Answer
    {
        let answer: Answer = try await send(method, path, body: body, type: type)
        guard (200..<300).contains(answer.status) else { throw failure(answer) }
        return answer
    }

    /// What an `application/problem+json` answer says.
    func failure(_ answer: Answer) -> StartFailure {
        let problem: Problem? = try? JSONDecoder().decode(Problem.self, from: answer.body)
        let title: String =
            (problem?.title ?? "HTTP status \(answer.status)") + (nodes.count > 1 ? " (at \(answer.node))" : "")
        return StartFailure(
            problem?.periods == nil ? .failed : .usage,
            ([title] + (problem?.explanation ?? [])).joined(separator: "\n  "))
    }

    /// Returns any answer. `id` is an idempotency key.
    func send(_ method: String, _ path: String, body: Data?, type: String = "application/json", id: String? = nil)
        async throws -> Answer
    {
        var headers: HTTPHeaders = headers
        if let id { headers.add(name: "Idempotency-Key", value: HTTPClient.idempotencyField(id)) }
        if body != nil { headers.add(name: "Content-Type", value: type) }
        return try await withNode(silence: patience, waitsForStart: true) { node, exchange in
            try await exchange.run(
                method: HTTPMethod(rawValue: method), path: node.prefix + path, headers: headers,
                body: body.map { ByteBuffer(bytes: $0) }
            ) { head, body in
                let bytes: ByteBuffer = try await body.collect(upTo: HTTPClient.maximumAnswer)
                return Answer(
                    node: node, status: Int(head.status.code), body: Data(bytes.readableBytesView),
                    headers: head.headers)
            }
        }
    }

    /// The id itself if a header field keeps it as it is, or else its percent-encoded form.
    static func idempotencyField(_ id: String) -> String {
        let isPlain: Bool =
            id.utf8.allSatisfy { (0x20...0x7E).contains($0) } && !id.hasPrefix("\"") && !id.hasPrefix(" ")
            && !id.hasSuffix(" ")
        guard !isPlain else { return id }
        return "\"\";text=%\"" + id.utf8.map { String(format: "%%%02x", $0) }.joined() + "\""
    }

    private var headers: HTTPHeaders {
        var headers = HTTPHeaders()
        headers.add(name: "User-Agent", value: "millrace-command/\(Node.version)")
        // Without a token, the rule history shows this name.
        headers.add(name: "Millrace-User", value: NSUserName())
        // No web page can send this field, so the node gives its events under any of its names.
        headers.add(name: "Sec-Millrace-Program", value: "millrace")
        if let key { headers.add(name: "Millrace-Key", value: KeyCommand.encoded(key)) }
        if let token { headers.add(name: "Authorization", value: "Bearer \(token)") }
        return headers
    }

    // MARK: Choosing a node

    private func exchange(with node: NodeURL, silence: TimeAmount?) -> HTTPExchange {
        HTTPExchange(
            address: node.address, tls: node.isSecure ? tls : nil,
            connectTimeout: min(silence ?? HTTPClient.timeout, HTTPClient.timeout),
            silence: silence)
    }

    private func withNode<Result>(
        silence: TimeAmount?, waitsForStart: Bool, _ body: (NodeURL, HTTPExchange) async throws -> Result
    ) async throws -> Result {
        let deadline: NIODeadline = .now() + (waitsForStart ? HTTPClient.timeout : .zero)
        while true {
            var failures: [Failure] = []
            if let node = await choose(&failures) {
                do { return try await body(node, exchange(with: node, silence: silence)) } catch {
                    if error is StartFailure || error is CancellationError { throw error }
                    if error is DecodingFailure { throw StartFailure(.failed, "the answer cannot be read: \(error)") }
                    failures = [Failure(node: node, error: error, silence: silence)]
                }
            }
            guard NIODeadline.now() < deadline, failures.allSatisfy({ HTTPClient.mayBeStarting($0.error) }) else {
                var lines: [String] = []
                for failure in failures {
                    lines.append(await explanation(of: failure.error, at: failure.node, silence: failure.silence))
                }
                throw StartFailure(.failed, lines.joined(separator: "\n  "))
            }
            // A node that has just opened its port has no leader yet.
            repeat {
                try await Task.sleep(for: .milliseconds(200))
            } while await !hasStarted() && NIODeadline.now() < deadline
        }
    }

    /// Whether one of the nodes answers, and does not say that it is not ready.
    private func hasStarted() async -> Bool {
        for node in nodes {
            do {
                let status: HTTPResponseStatus = try await exchange(with: node, silence: HTTPClient.choiceTimeout)
                    .run(method: .GET, path: node.prefix + "/readyz") { head, _ in head.status }
                if status != .serviceUnavailable { return true }
            } catch {
                if !HTTPClient.mayBeStarting(error) { return true }
            }
        }
        return false
    }

    private struct Failure {
        var node: NodeURL
        var error: any Error
        var silence: TimeAmount?
    }

    /// Nil if no node answers. Then `failures` says why.
    private func choose(_ failures: inout [Failure]) async -> NodeURL? {
        guard nodes.count > 1 else { return nodes.first }
        var answering: NodeURL?
        for node in nodes {
            do {
                let status: HTTPResponseStatus = try await exchange(with: node, silence: HTTPClient.choiceTimeout)
                    .run(method: .GET, path: node.prefix + "/readyz") { head, _ in head.status }
                if status == .ok { return node }
                answering = answering ?? node
            } catch {
                failures.append(Failure(node: node, error: error, silence: HTTPClient.choiceTimeout))
            }
        }
        return answering
    }

    // MARK: Streams

    /// The maximum size of an event, in bytes.
    private static let maximumEvent = 4 << 20
    /// How long to wait for the next event. A node sends one every second, unless it has stalled.
    static let maximumSilentSeconds: Int64 = 5

    /// Reads `/v1/events`, and calls `body` with the name and the data of each event until it returns false, or until
    /// the answer ends.
    func readEvents(following subject: Following.Subject?, _ body: (String, Data) throws -> Bool) async throws {
        var rest = Data()
        let path: String = "/v1/events" + (subject.map { "?rule=" + KeyCommand.encoded($0.rule) } ?? "")
        try await about(subject?.key).read(path, silentSeconds: HTTPClient.maximumSilentSeconds) { part in
            rest.append(contentsOf: part)
            while let end = rest.firstRange(of: Data("\n\n".utf8)) {
                let lines = rest[..<end.lowerBound].split(separator: UInt8(ascii: "\n"))
                rest = Data(rest[end.upperBound...])
                // Comments have no data.
                guard lines.count == 2, lines[0].starts(with: "event: ".utf8), lines[1].starts(with: "data: ".utf8)
                else { continue }
                let name = String(decoding: lines[0].dropFirst("event: ".utf8.count), as: UTF8.self)
                guard try body(name, Data(lines[1].dropFirst("data: ".utf8.count))) else { return false }
            }
            guard rest.count <= HTTPClient.maximumEvent else {
                throw StartFailure(.failed, "what answers at \(nodes[0]) is not a Millrace node")
            }
            return true
        }
    }

    /// Reads a streaming response, and calls `body` with its parts until it returns false.
    func read(_ path: String, silentSeconds: Int64? = nil, _ body: (ByteBufferView) throws -> Bool) async throws {
        // A live view should fail at once if the node is down.
        try await stream("GET", path, silence: silentSeconds.map { .seconds($0) }, waitsForStart: silentSeconds == nil)
        {
            while let part = try await $0.next(), try body(part.readableBytesView) {}
        }
    }

    /// Lets `read` take a successful answer as it arrives. `silence` is the longest wait for each part.
    func stream<Result>(
        _ method: String, _ path: String, silence: TimeAmount?, waitsForStart: Bool = true,
        _ read: (inout HTTPExchange.Body) async throws -> Result
    ) async throws -> Result {
        try await withNode(silence: silence, waitsForStart: waitsForStart) { node, exchange in
            try await exchange.run(method: HTTPMethod(rawValue: method), path: node.prefix + path, headers: headers) {
                head, parts in
                guard head.status == .ok else {
                    let problem: ByteBuffer = try await parts.collect(upTo: HTTPClient.maximumEvent)
                    throw failure(
                        Answer(node: node, status: Int(head.status.code), body: Data(problem.readableBytesView)))
                }
                return try await read(&parts)
            }
        }
    }
}
