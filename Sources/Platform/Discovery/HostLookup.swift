import MillraceSystemCalls

/// The system's resolver.
package enum HostLookup {
    /// The numeric addresses of a host, each once, in the resolver's order. Blocks, sometimes for many seconds.
    package static func addresses(of host: String) throws(DiscoveryError) -> [String] {
        var list: UnsafeMutablePointer<addrinfo>?
        let status = getaddrinfo(host, nil, nil, &list)
        guard status == 0 else {
            throw DiscoveryError(
                "the name '\(host)' cannot be looked up: \(String(cString: gai_strerror(status)))")
        }
        defer { freeaddrinfo(list) }
        var found: [String] = []
        var next = list
        while let entry = next {
            next = entry.pointee.ai_next
            var text = [CChar](repeating: 0, count: Int(NI_MAXHOST))
            guard
                getnameinfo(
                    entry.pointee.ai_addr, entry.pointee.ai_addrlen, &text, socklen_t(text.count), nil, 0,
                    NI_NUMERICHOST) == 0
            else { continue }
            let address = String(decoding: text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
            // The resolver names each address once for each kind of socket.
            if !found.contains(address) { found.append(address) }
        }
        return found
    }
}
