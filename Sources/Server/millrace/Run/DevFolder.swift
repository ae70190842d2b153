import Foundation
import MillraceServer

/// The temporary folder of one `millrace dev`. Only its owner can enter it.
struct DevFolder: Codable, Sendable {
    let url: URL

    /// Creates a new one.
    init() throws(StartFailure) {
        // A killed process leaves its folder behind, and a later one may get the same number.
        url = FileManager.default.temporaryDirectory.appendingPathComponent("millrace-dev-\(UUID().uuidString)")
        do {
            try FileManager.default.createDirectory(
                at: url, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
        } catch {
            throw DevFolder.failure(url.path)
        }
    }

    func path(of name: String) -> String { url.appendingPathComponent(name).path }

    /// Writes a file, and returns its path.
    func write(_ text: String, to name: String) throws(StartFailure) -> String {
        do { try Data(text.utf8).write(to: url.appendingPathComponent(name)) } catch {
            throw DevFolder.failure(path(of: name))
        }
        return path(of: name)
    }

    func remove() { try? FileManager.default.removeItem(at: url) }

    private static func failure(_ path: String) -> StartFailure {
        StartFailure(.failed, "cannot write '\(path)': set TMPDIR to a folder that you can write to")
    }
}
