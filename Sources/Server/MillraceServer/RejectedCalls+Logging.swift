import Logging
import MillraceConnections

extension RejectedCalls {
    /// Writes a warning for each report.
    convenience init(loggingTo logger: Logger) {
        self.init(report: { report in
            var metadata: Logger.Metadata = [
                "reason": "\(report.reason.rawValue)", "port": "\(report.port.rawValue)", "calls": "\(report.count)",
                "error": "\(report.call.error)",
            ]
            metadata["token_name"] = report.call.token.map { "\($0)" }
            metadata["address"] = report.call.address.map { "\($0)" }
            logger.warning("a call was rejected", metadata: metadata)
        })
    }
}
