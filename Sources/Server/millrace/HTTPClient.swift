import AsyncHTTPClient
import Basics
import Foundation
import MillraceServer
import NIOCore
import NIOHTTP1
import NIOSSL

/// Talks to a node's HTTP front end for the commands that look at a cluster or change its rules.
struct HTTPClient {
    let address: Address
    let token: String?
    private let scheme: String
    /// The file with the authority of the node's certificate; nil if the system knows it.
    private let authority: String?

    /// The node at `HOST:PORT`, or at `https://HOST:PORT` if it speaks TLS.
    ///
    /// The token comes from `MILLRACE_TOKEN`, and the file with the authority of the node's certificate from
    /// `MILLRACE_TLS_CA` if the system does not know it.
    init(_ address: String) throws {
        let secure = "https://"
        scheme = address.hasPrefix(secure) ? secure : "http://"
        self.address = try Address(address.hasPrefix(secure) ? String(address.dropFirst(secure.count)) : address)
        let environment = ProcessInfo.processInfo.environment
        token = environment["MILLRACE_TOKEN"]
        authority = environment["MILLRACE_TLS_CA"]
    }

    /// The maximum time for an answer.
    private static let timeout = TimeAmount.seconds(10)
    /// The maximum size of an answer, in bytes. Only backups are large.
    private static let maximumAnswer = 512 << 20

    struct Answer {
        var status: Int
        var body: Data
    }

    private func send(_ method: String, _ path: String, body: Data?, type: String) async throws -> Answer {
        var request = request(method, path)
        if let body {
            request.body = .bytes(ByteBuffer(bytes: body))
            request.headers.add(name: "Content-Type", value: type)
        }
        return try await withClient { client in
            let response = try await client.execute(request, timeout: HTTPClient.timeout)
            let body = try await response.body.collect(upTo: HTTPClient.maximumAnswer)
            return Answer(status: Int(response.status.code), body: Data(body.readableBytesView))
        }
    }

    private func request(_ method: String, _ path: String) -> HTTPClientRequest {
        var request = HTTPClientRequest(url: "\(scheme)\(address)\(path)")
        request.method = .init(rawValue: method)
        // Without a token, the rule history shows this name.
        request.headers.add(name: "Millrace-User", value: NSUserName())
        // No web page can send this field, so the node gives its events under any of its names.
        request.headers.add(name: "Sec-Millrace-Program", value: "millrace")
        if let token { request.headers.add(name: "Authorization", value: "Bearer \(token)") }
        return request
    }

    private func withClient<Result>(
        silentSeconds: Int64? = nil, _ body: (AsyncHTTPClient.HTTPClient) async throws -> Result
    ) async throws -> Result {
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.minimumTLSVersion = .tlsv12
        if let authority { tls.trustRoots = .file(authority) }
        var configuration = AsyncHTTPClient.HTTPClient.Configuration(
            tlsConfiguration: tls,
            timeout: .init(connect: HTTPClient.timeout, read: silentSeconds.map { .seconds($0) }))
        // A live view should fail at once if the node is down. Other commands wait for a node that is starting.
        configuration.connectionPool.retryConnectionEstablishment = silentSeconds == nil
        let client = AsyncHTTPClient.HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
        do {
            let result = try await body(client)
            try await client.shutdown()
            return result
        } catch {
            try? await client.shutdown()
            if let failure = error as? StartFailure { throw failure }
            if let silentSeconds, error as? HTTPClientError == .readTimeout {
                throw StartFailure(.failed, "the node at \(address) has been silent for \(silentSeconds) seconds")
            }
            throw StartFailure(
                .failed, "no node answers HTTP at \(address) (\(error)): is it running, and is --http right?")
        }
    }

    /// The maximum size of an event, in bytes.
    private static let maximumEvent = 4 << 20
    /// How long to wait for the next event. A node sends one every second, unless it has stalled.
    static let maximumSilentSeconds: Int64 = 5

    /// Reads `/v1/events`, and calls `body` with the name and the data of each event until it returns false, or until
    /// the answer ends.
    func readEvents(query: String, _ body: (String, Data) throws -> Bool) async throws {
        var rest = Data()
        try await read("/v1/events" + query, silentSeconds: HTTPClient.maximumSilentSeconds) { part in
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
                throw StartFailure(.failed, "what answers at \(address) is not a Millrace node")
            }
            return true
        }
    }

    /// Reads a streaming response, and calls `body` with its parts until it returns false.
    func read(_ path: String, silentSeconds: Int64? = nil, _ body: (ByteBufferView) throws -> Bool) async throws {
        try await withClient(silentSeconds: silentSeconds) { client in
            let response = try await client.execute(request("GET", path), deadline: .distantFuture)
            guard response.status == .ok else {
                let problem = try await response.body.collect(upTo: HTTPClient.maximumEvent)
                throw Problem(Answer(status: Int(response.status.code), body: Data(problem.readableBytesView))).failure
            }
            for try await part in response.body { guard try body(part.readableBytesView) else { return } }
        }
    }

    /// Returns the body of a successful answer. Otherwise throws an error that says what to do.
    func get(_ method: String, _ path: String, body: Data? = nil, type: String = "application/json") async throws
        -> Data
    {
        let answer = try await send(method, path, body: body, type: type)
        guard (200..<300).contains(answer.status) else { throw Problem(answer).failure }
        return answer.body
    }
}

/// An `application/problem+json` answer.
private struct Problem {
    private struct Document: Decodable {
        var title: String?
        var detail: String?
        var remedy: String?
    }

    let failure: StartFailure

    init(_ answer: HTTPClient.Answer) {
        let document = try? JSONDecoder().decode(Document.self, from: answer.body)
        let lines = [document?.title ?? "HTTP status \(answer.status)", document?.detail, document?.remedy]
        failure = StartFailure(.failed, lines.compactMap { $0 }.joined(separator: "\n  "))
    }
}
