import Foundation
import Logging
import MillraceAccessTokens

/// Reloads the token file when it changes. If the new one is broken, the old tokens stay valid.
struct TokenFileWatcher: FileWatcher {
    let file: TokenFile
    let logger: Logger
    /// Called after each change of the tokens.
    let onChange: @Sendable () -> Void
    /// What the file contained at the last look; nil if it could not be read.
    private var known: Data?

    static let interval: Duration = .seconds(1)

    init(file: TokenFile, logger: Logger, onChange: @escaping @Sendable () -> Void) {
        self.file = file
        self.logger = logger
        self.onChange = onChange
        known = file.text
    }

    mutating func look(isAsked: Bool) async {
        guard let text: Data? = await blocking({ [file] in TokenFile.read(file.path) }), text != known else { return }
        known = text
        apply(text)
    }

    private func apply(_ text: Data?) {
        guard let text else {
            file.tokens.markOutdated()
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
            file.tokens.markOutdated()
            logger.error(
                "the token file is not valid: the old tokens stay valid",
                metadata: ["file": "\(file.path)", "why": "\(error)"])
        }
    }
}
