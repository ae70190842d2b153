import Logging
import MillraceBasics
import ServiceLifecycle

extension Node {
    /// Reads the certificate, the tokens and the rules file again soon. An edited rules file is applied.
    public func reload() {
        logger.info("reloading files")
        reloadRequests.add()
    }

    /// The services that follow the node's files.
    var fileWatchers: [any Service] {
        let watchers: [(any FileWatcher)?] = [
            diskSpace,
            files.tokens.map { TokenFileWatcher(file: $0, logger: logger) { [driver] in driver.checkClientsAgain() } },
            files.tls.map { CertificateWatcher(identity: $0, host: options.address.host, logger: logger) },
            files.rules.map { RulesFileWatcher(node: self, rules: $0) },
        ]
        return watchers.compactMap { $0?.service(reloadRequests) }
    }
}
