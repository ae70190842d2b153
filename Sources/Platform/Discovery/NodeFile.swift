import MillraceBasics
import MillraceSystemCalls

/// The file of ``NodeSource/file(_:)``.
enum NodeFile {
    /// The maximum number of bytes that are read.
    static let maximumBytes = 64 << 10

    /// The nodes that the file names. Blocks.
    static func read(_ path: String) throws(DiscoveryError) -> [Address] {
        guard let file = fopen(path, "r") else {
            throw DiscoveryError(
                "the node list '\(path)' cannot be read: \(String(cString: strerror(errno)))")
        }
        defer { fclose(file) }
        var bytes = [UInt8](repeating: 0, count: maximumBytes)
        let count = fread(&bytes, 1, bytes.count, file)
        var found: [Address] = []
        for line in String(decoding: bytes[..<count], as: UTF8.self).split(whereSeparator: \.isNewline) {
            // Editors may begin a file with a byte order mark.
            let text = line.prefix { $0 != "#" }.filter { !$0.isWhitespace && $0 != "\u{FEFF}" }
            if !text.isEmpty { found.append(try Address(ofNode: String(text))) }
        }
        guard !found.isEmpty else {
            throw DiscoveryError(
                "the file '\(path)' does not name a node: write one HOST:PORT on each line")
        }
        return found
    }
}
