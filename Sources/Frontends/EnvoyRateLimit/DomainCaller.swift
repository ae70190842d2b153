/// The sender of a request about one of Envoy's domains, as its front end knows it.
package protocol DomainCaller {
    /// Throws with the code `permissionDenied` unless it may ask under all rules of the domain.
    func authorize(domain: String) throws(CallFailure)

    /// Takes the news that it has named a domain that does not exist. Its request passes without any limit.
    func noteUnknown(_ error: String)
}

extension DomainCaller {
    package func noteUnknown(domain: String) {
        noteUnknown("no domain is called '\(String(decoding: domain.utf8.prefix(80), as: UTF8.self))', so all passes")
    }
}
