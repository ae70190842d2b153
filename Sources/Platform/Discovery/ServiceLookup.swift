import CMillraceResolver
import MillraceBasics

/// The SRV records of a name.
enum ServiceLookup {
    /// The size of the buffer for an answer, in bytes. No DNS message is longer.
    private static let maximumBytes = 64 << 10

    /// Where the service runs. Blocks, sometimes for many seconds.
    static func addresses(of name: String) throws(DiscoveryError) -> [Address] {
        var answer = [UInt8](repeating: 0, count: maximumBytes)
        var why: UnsafePointer<CChar>?
        let length = Int(millrace_resolver_services(name, &answer, CInt(answer.count), &why))
        guard length >= 0 else {
            throw DiscoveryError(
                "the service '\(name)' cannot be looked up: \(why.map { String(cString: $0) } ?? "no answer")")
        }
        do {
            let found = try ServiceAnswer.addresses(in: answer.prefix(length))
            guard !found.isEmpty else { throw DiscoveryError("it has no SRV records") }
            return found
        } catch {
            throw DiscoveryError("the service '\(name)' cannot be looked up: \(error)")
        }
    }
}
