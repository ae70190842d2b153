import MillraceBasics

/// Reads the SRV records in a name server's answer (RFC 1035, section 4, and RFC 2782).
///
/// Priorities and weights do not matter here: every target is a node.
struct ServiceAnswer {
    private let message: [UInt8]
    private var position = 0

    private static let headerBytes = 12
    private static let serviceType = 33
    /// The maximum length of a name, in bytes, according to the standard.
    private static let maximumNameBytes = 255
    private static let malformed = DiscoveryError("the name server's answer is malformed")

    /// The targets of all SRV records, each once.
    static func addresses(in message: some Collection<UInt8>) throws(DiscoveryError) -> [Address] {
        var answer = ServiceAnswer(message: Array(message))
        return try answer.read()
    }

    private mutating func read() throws(DiscoveryError) -> [Address] {
        position = 4
        let (questions, records) = (try number(), try number())
        position = Self.headerBytes
        for _ in 0..<questions {
            _ = try name()
            try skip(4)
        }
        var found: [Address] = []
        for _ in 0..<records {
            _ = try name()
            let type = try number()
            // The class, and how long the record is valid.
            try skip(6)
            let length = try number()
            let end = position + length
            if type == Self.serviceType {
                // The priority and the weight.
                try skip(4)
                let port = try number()
                let address = Address(host: try name(), port: port)
                // An empty name says that there is no such service.
                if !address.host.isEmpty, port > 0, !found.contains(address) { found.append(address) }
            }
            position = end
        }
        return found
    }

    private mutating func skip(_ count: Int) throws(DiscoveryError) {
        guard position + count <= message.count else { throw Self.malformed }
        position += count
    }

    /// Reads a big-endian 16-bit integer.
    private mutating func number() throws(DiscoveryError) -> Int {
        try skip(2)
        return Int(message[position - 2]) << 8 | Int(message[position - 1])
    }

    /// A name without its last dot. The end of a name may be a reference to an earlier one.
    private mutating func name() throws(DiscoveryError) -> String {
        var labels: [String] = []
        var bytes = 0
        /// Where to resume after following a compression pointer.
        var back: Int?
        var place = position
        while true {
            guard place < message.count else { throw Self.malformed }
            let length = Int(message[place])
            if length >= 0xC0 {
                guard place + 1 < message.count else { throw Self.malformed }
                back = back ?? place + 2
                let target = (length & 0x3F) << 8 | Int(message[place + 1])
                // Pointers only go backwards and names have a maximum length, so this loop ends.
                guard target < place else { throw Self.malformed }
                place = target
                continue
            }
            place += 1
            if length == 0 { break }
            bytes += length + 1
            guard length < 0x40, place + length <= message.count, bytes <= Self.maximumNameBytes else {
                throw Self.malformed
            }
            labels.append(String(decoding: message[place..<place + length], as: UTF8.self))
            place += length
        }
        position = back ?? place
        return labels.joined(separator: ".")
    }
}
