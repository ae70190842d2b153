/// Why a certificate was not accepted.
package struct CertificateFault: Sendable {
    /// The log reports each kind once. A kind has no details, so the other side cannot flood the log by varying them.
    package enum Kind: Hashable, Sendable {
        /// The other side has refused this node's certificate.
        case oursOutdated, oursUntrusted, oursRefused
        /// This node has refused the other side's certificate.
        case expired, notYetValid, untrusted, unverified, missing
        case noTLS
    }

    package let kind: Kind
    /// What is wrong and what to do, for the operator.
    package let text: String

    package init(_ kind: Kind, _ text: String) {
        self.kind = kind
        self.text = text
    }
}
