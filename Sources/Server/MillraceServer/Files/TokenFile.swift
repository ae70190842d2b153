import Foundation
import MillraceAccessTokens

/// The file of `--tokens`, as it was when the node started, and the tokens that it has made valid.
struct TokenFile: Sendable {
    let path: String
    let text: Data
    let tokens: ValidTokens

    init(path: String) throws(StartFailure) {
        guard let text = TokenFile.read(path) else {
            throw StartFailure(
                .configuration,
                "cannot read the token file '\(path)': check the path given with --tokens and who may read it")
        }
        do { tokens = ValidTokens(try TokenFile.parse(text)) } catch {
            throw StartFailure(.configuration, "the token file '\(path)' is not valid: \(error)")
        }
        self.path = path
        self.text = text
    }

    /// Reads at most one byte more than the maximum file size.
    static func read(_ path: String) -> Data? {
        guard let file = FileHandle(forReadingAtPath: path) else { return nil }
        defer { try? file.close() }
        do { return try file.read(upToCount: TokenList.maximumBytes + 1) ?? Data() } catch { return nil }
    }

    static func parse(_ text: Data) throws(InvalidTokenFile) -> TokenList {
        try TokenList(String(decoding: text, as: UTF8.self))
    }
}
