import Foundation
import MillraceSystemCalls

/// Measures the latency of one request at a time, with one blocking connection.
struct LatencyProbe: ~Copyable {
    private let descriptor: Int32

    /// A read fails after `patience` seconds without data.
    init(port: Int, patience: Int = 5) throws {
        descriptor = socket(AF_INET, SocketCalls.streamType, 0)
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = in_port_t(port).bigEndian
        address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
        var on: Int32 = 1
        setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &on, socklen_t(MemoryLayout<Int32>.size))
        var limit = timeval(tv_sec: patience, tv_usec: 0)
        setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &limit, socklen_t(MemoryLayout<timeval>.size))
        let result = withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size))
            }
        }
        guard result == 0 else { throw POSIXError(.init(rawValue: errno) ?? .ECONNREFUSED) }
    }

    deinit { close(descriptor) }

    /// The median time until the answer to a command arrives, in microseconds. Each answer has `lines` lines.
    func median(of commands: [[UInt8]], lines: Int) throws -> Double {
        var times: [Double] = []
        for command in commands {
            let start = DispatchTime.now().uptimeNanoseconds
            guard command.withUnsafeBytes({ send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL)) }) > 0
            else {
                throw POSIXError(.EPIPE)
            }
            var left = lines
            var buffer = [UInt8](repeating: 0, count: 1024)
            while left > 0 {
                let count = recv(descriptor, &buffer, buffer.count, 0)
                guard count > 0 else { throw POSIXError(.ECONNRESET) }
                left -= buffer[..<count].count { $0 == UInt8(ascii: "\n") }
                // An error always has one line.
                if buffer[0] == UInt8(ascii: "-") { left = 0 }
            }
            times.append(Double(DispatchTime.now().uptimeNanoseconds - start) / 1e3)
        }
        return millrace_lab.median(times)
    }

    func write(_ bytes: [UInt8]) throws {
        var rest: ArraySlice<UInt8> = bytes[...]
        while !rest.isEmpty {
            let sent: Int = rest.withUnsafeBytes { send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL)) }
            guard sent > 0 else { throw POSIXError(.EPIPE) }
            rest = rest.dropFirst(sent)
        }
    }

    /// Appends what has arrived, or waits for it.
    func read(into bytes: inout [UInt8]) throws {
        try withUnsafeTemporaryAllocation(of: UInt8.self, capacity: 16_384) { buffer in
            let count: Int = recv(descriptor, buffer.baseAddress, buffer.count, 0)
            guard count > 0 else { throw POSIXError(count == 0 ? .ECONNRESET : .ETIMEDOUT) }
            bytes += buffer[..<count]
        }
    }

    /// Reads the answers to so many `MR.ACQUIRE`, and returns how many have passed.
    func readDecisions(_ count: Int) throws -> Int {
        var (bytes, start, line, answers, passed): ([UInt8], Int, Int, Int, Int) = ([], 0, 0, 0, 0)
        while answers < count {
            guard let end = bytes[start...].firstIndex(of: UInt8(ascii: "\n")) else {
                try read(into: &bytes)
                continue
            }
            // An error has one line. A decision has six, and the second is 0 if the call has passed.
            if line == 1, bytes[start + 1] == UInt8(ascii: "0") { passed += 1 }
            line = bytes[start] == UInt8(ascii: "-") ? 0 : (line + 1) % 6
            if line == 0 { answers += 1 }
            start = end + 1
        }
        return passed
    }

    /// Makes one call over HTTP, and keeps the connection. `line` is the method and the path.
    func call(_ line: String, body: String = "") throws -> (status: Int, body: String) {
        let head: String = "\(line) HTTP/1.1\r\nHost: localhost\r\nContent-Length: \(body.utf8.count)\r\n\r\n"
        try write(Array((head + body).utf8))
        var bytes: [UInt8] = []
        while true {
            try read(into: &bytes)
            guard let gap = bytes.firstRange(of: "\r\n\r\n".utf8) else { continue }
            let words: [String] = bytes[..<gap.lowerBound].split { $0 <= UInt8(ascii: " ") }.map {
                String(decoding: $0, as: UTF8.self).lowercased()
            }
            let length: Int = words.drop { $0 != "content-length:" }.dropFirst().first.flatMap { Int($0) } ?? 0
            while bytes.count < gap.upperBound + length { try read(into: &bytes) }
            let status: Int = words.dropFirst().first.flatMap { Int($0) } ?? 0
            return (status, String(decoding: bytes[gap.upperBound...], as: UTF8.self))
        }
    }

    /// The body of a node's answer to a GET. `URLSession` would need libcurl wherever the program is built or run.
    static func page(_ path: String, port: Int) throws -> Data {
        let probe = try LatencyProbe(port: port)
        let request: String = "GET \(path) HTTP/1.0\r\nHost: 127.0.0.1:\(port)\r\n\r\n"
        guard send(probe.descriptor, request, request.utf8.count, Int32(MSG_NOSIGNAL)) > 0 else {
            throw POSIXError(.EPIPE)
        }
        let answer: Data = try FileHandle(fileDescriptor: probe.descriptor).readToEnd() ?? Data()
        _ = consume probe
        guard let gap = answer.firstRange(of: Data("\r\n\r\n".utf8)) else { throw POSIXError(.ECONNRESET) }
        return answer[gap.upperBound...]
    }
}
