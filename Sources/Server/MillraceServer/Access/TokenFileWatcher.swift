import AccessTokens
import Foundation
import Logging
import NIOPosix
import ServiceLifecycle

/// Reloads the token file when it changes. If the new one is broken, the old tokens stay valid.
///
/// It reads the whole file every second. That also notices a link that now points to another file, which is how
/// Kubernetes changes secrets.
struct TokenFileWatcher: Service {
    let file: TokenFile
    let logger: Logger
    /// Called after each change of the tokens.
    let onChange: @Sendable () -> Void

    private static let interval = Duration.seconds(1)

    func run() async throws {
        // The error only means that the node is stopping.
        try? await cancelWhenGracefulShutdown { try await watch() }
    }

    private func watch() async throws {
        var known: Data? = file.text
        while true {
            try await Task.sleep(for: TokenFileWatcher.interval)
            let text = try await NIOThreadPool.singleton.runIfActive { TokenFile.read(file.path) }
            guard text != known else { continue }
            known = text
            apply(text)
        }
    }

    private func apply(_ text: Data?) {
        guard let text else {
            return logger.error(
                "cannot read the token file: the old tokens stay valid", metadata: ["file": "\(file.path)"])
        }
        do {
            let list = try TokenFile.parse(text)
            file.tokens.replace(with: list)
            logger.info(
                "the tokens have changed", metadata: ["file": "\(file.path)", "tokens": "\(list.tokens.count)"])
            onChange()
        } catch {
            logger.error(
                "the token file is not valid: the old tokens stay valid",
                metadata: ["file": "\(file.path)", "why": "\(error)"])
        }
    }
}
