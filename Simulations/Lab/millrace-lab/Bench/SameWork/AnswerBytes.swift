import Foundation

/// What a server has answered. It is searched and not decoded, since the load shares its cores with the servers.
struct AnswerBytes {
    var bytes: [UInt8] = []

    /// Its beginning, for an error message.
    var text: String { String(decoding: bytes.prefix(600), as: UTF8.self) }

    /// Replaces the bytes with the next `count` answers of a connection.
    mutating func read(_ count: Int, _ framing: LoadGenerator.Framing, from connection: borrowing LatencyProbe) throws {
        bytes.removeAll(keepingCapacity: true)
        var (counter, answers): (AnswerCounter, Int) = (AnswerCounter(framing), 0)
        while answers < count {
            let known: Int = bytes.count
            try connection.read(into: &bytes)
            answers += bytes[known...].withUnsafeBytes { counter.count($0) }
        }
    }

    /// The place behind each occurrence of `text`.
    func places(after text: String) -> [Int] {
        let wanted: [UInt8] = Array(text.utf8)
        return bytes.withUnsafeBytes { (all: UnsafeRawBufferPointer) -> [Int] in
            guard let base = all.baseAddress else { return [] }
            var (places, start): ([Int], Int) = ([], 0)
            // The first byte of a text in JSON is a quote, of which there are many. So it looks for the second.
            while start < all.count, let found = memchr(base + start, Int32(wanted[1]), all.count - start) {
                let first: Int = UnsafeRawPointer(found) - base - 1
                if first >= 0, first + wanted.count <= all.count, memcmp(base + first, wanted, wanted.count) == 0 {
                    places.append(first + wanted.count)
                }
                start = first + 2
            }
            return places
        }
    }

    /// What follows each occurrence of `text`, up to `end`.
    func values(after text: String, upTo end: Unicode.Scalar) -> [String] {
        places(after: text).map { String(decoding: bytes[$0...].prefix { $0 != UInt8(ascii: end) }, as: UTF8.self) }
    }
}
