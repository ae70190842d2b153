public import Foundation
public import MillracePeerSecurity

/// A certificate for this machine, in files that are removed with the folder.
public struct ThrowawayFiles {
    public let files: TLSFiles

    public init(in folder: URL) throws {
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        func write(_ name: String, _ text: String) throws -> String {
            let file = folder.appendingPathComponent(name).path
            // Create the key file so that only its owner can ever read it.
            guard
                FileManager.default.createFile(
                    atPath: file, contents: Data(text.utf8), attributes: [.posixPermissions: 0o600])
            else { throw CocoaError(.fileWriteUnknown) }
            return file
        }
        let authority = try ThrowawayAuthority()
        let made = try authority.make()
        files = TLSFiles(
            certificate: try write("node.pem", made.certificate), key: try write("node.key", made.key),
            authority: try write("authority.pem", authority.pem))
    }
}
