import CMillraceResolver
import MillraceBasics

/// The SRV records in a name server's answer. Priorities and weights do not matter here: every target is a node.
enum ServiceAnswer {
    /// The targets of all SRV records, each once.
    static func addresses(in message: some Collection<UInt8>) throws(DiscoveryError) -> [Address] {
        let (answer, length): ([UInt8], CInt) = (Array(message), CInt(message.count))
        let malformed = DiscoveryError("the name server's answer is malformed")
        let count: CInt = millrace_resolver_count(answer, length)
        guard count >= 0 else { throw malformed }
        var found: [Address] = []
        var name = [UInt8](repeating: 0, count: Int(millrace_resolver_name_bytes))
        for index in 0..<count {
            let port = Int(millrace_resolver_target(answer, length, index, &name))
            guard port >= 0 else { throw malformed }
            let address = Address(host: String(decoding: name.prefix { $0 != 0 }, as: UTF8.self), port: port)
            // An empty name says that there is no such service.
            if port > 0, !address.host.isEmpty, !found.contains(address) { found.append(address) }
        }
        return found
    }
}
