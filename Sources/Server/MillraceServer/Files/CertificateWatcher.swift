import Logging
import MillracePeerSecurity

/// Notices when a node's certificate has been replaced, so that renewing it needs no restart.
struct CertificateWatcher: FileWatcher {
    let identity: TLSIdentity
    /// Where the other nodes reach this one.
    let host: String
    let logger: Logger

    static let interval: Duration = .seconds(5)

    func look(isAsked: Bool) async {
        switch await identity.reload(host: host) {
        case .none: break
        case .replaced(let expires): logger.info("the certificate was replaced", metadata: ["expires": "\(expires)"])
        case .unusable(let error):
            logger.warning("the new certificate cannot be used, the old one stays in use: \(error)")
        }
    }
}
