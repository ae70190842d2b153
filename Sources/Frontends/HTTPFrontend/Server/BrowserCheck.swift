import HTTPTypes

/// Protects a node from the web pages of other sites.
///
/// A browser on the same machine or network can reach the node, and any web page can make it send requests. The browser
/// adds the page's origin to every request that could change something. Other programs send no origin.
enum BrowserCheck {
    /// The reason to refuse a request, if it may come from another site's web page.
    ///
    /// `isLoopback` says whether the node only listens on the loopback interface. `names` are its DNS names, in
    /// lower case.
    static func problem(_ head: HTTPRequest, isLoopback: Bool, names: Set<String> = []) -> Problem? {
        let origin = head.headerFields[.origin]
        // DNS rebinding: the owner of a domain can let its name resolve to this node. Then their page has the same
        // origin as the node, and can read without sending an origin.
        let isBrowser =
            origin != nil || head.method == .get && head.headerFields[.userAgent]?.hasPrefix("Mozilla/") == true
        if isBrowser || isLoopback, let problem = foreignHost(head, names: names) { return problem }
        return foreignOrigin(head)
    }

    /// The reason to refuse a request for the page or its events, with or without a token.
    static func pageProblem(_ head: HTTPRequest, names: Set<String>) -> Problem? {
        // Browsers do not let scripts set fields that begin with "Sec-".
        let isProgram = head.headerFields.contains { $0.name.canonicalName == "sec-millrace-program" }
        return foreignOrigin(head) ?? (isProgram ? nil : foreignHost(head, names: names))
    }

    private static func foreignHost(_ head: HTTPRequest, names: Set<String>) -> Problem? {
        let authority = head.authority ?? ""
        guard !isOwn(authority, names: names) else { return nil }
        return refusal(
            "the request is for the host '\(String(authority.prefix(80)))'",
            remedy: "use the node's IP address or 'localhost', or add the name to the node's setting --http-names")
    }

    /// Whether the value of a `Host` field means this node.
    static func isOwn(_ authority: String, names: Set<String>) -> Bool {
        let host = host(of: authority)
        return isOwnAddress(host) || names.contains(host.lowercased())
    }

    /// The reason to refuse a request that says that it comes from another site's web page.
    private static func foreignOrigin(_ head: HTTPRequest) -> Problem? {
        let authority = head.authority ?? ""
        guard let origin = head.headerFields[.origin], origin != "http://" + authority, origin != "https://" + authority
        else { return nil }
        return refusal(
            "the request comes from a page of '\(String(origin.prefix(80)))'",
            remedy: "call the node from a program or from its own page")
    }

    private static func refusal(_ detail: String, remedy: String) -> Problem {
        Problem(
            status: .forbidden, name: "foreign-page", title: "Web pages of other sites may not do this",
            detail: detail, remedy: remedy)
    }

    /// The host of `host:port`, `[address]:port` or a host alone.
    static func host(of authority: String) -> Substring {
        // This runs for every request. Bytes are much quicker to compare than characters.
        let bytes = authority.utf8
        if bytes.first == UInt8(ascii: "[") { return Substring(bytes.dropFirst().prefix { $0 != UInt8(ascii: "]") }) }
        return Substring(bytes.prefix { $0 != UInt8(ascii: ":") })
    }

    /// Whether the host needs no DNS: it is an IP address or `localhost`, or is missing.
    static func isOwnAddress(_ host: Substring) -> Bool {
        if host.utf8.contains(UInt8(ascii: ":")) || host.isEmpty { return true }
        if host.utf8.allSatisfy({ (0x30...0x39).contains($0) || $0 == UInt8(ascii: ".") }) { return true }
        let name = host.lowercased()
        return name == "localhost" || name.hasSuffix(".localhost")
    }
}
