import Foundation

/// The text of a file that a person or a generator wrote, with its name for messages.
public struct TextFile: Equatable, Sendable {
    public var name: String
    public var text: String

    /// The path that stands for the standard input.
    public static let standardInput: String = "-"

    /// Drops a byte order mark at the start.
    public init(name: String, text: String) {
        self.name = name
        self.text = text.unicodeScalars.first == "\u{FEFF}" ? String(text.unicodeScalars.dropFirst()) : text
    }

    /// Decodes UTF-8. Any other encoding is refused, because a wrong guess would change keys without notice.
    public init(name: String, bytes: [UInt8]) throws(RuleFileError) {
        do { self.init(name: name, text: String(copying: try UTF8Span(validating: bytes.span))) } catch {
            var position: Position = .start
            for byte in bytes[..<error.byteOffsets.lowerBound] { position.advance(over: byte) }
            throw RuleFileError(
                file: name, at: position, "the file is not valid UTF-8: save it as UTF-8, not as UTF-16 or ANSI")
        }
    }

    /// Reads a file, a pipe, or the standard input for `-`. It waits until the writer of a pipe has finished.
    public init(reading path: String, maximumBytes: Int = RuleFile.maximumBytes) throws(RuleFileError) {
        try self.init(reading: path, name: path == TextFile.standardInput ? "stdin" : path, maximumBytes: maximumBytes)
    }

    init(reading path: String, name: String, maximumBytes: Int) throws(RuleFileError) {
        // A socket or another user's pipe cannot be opened again by its name.
        let isInput: Bool = path == TextFile.standardInput || path == "/dev/stdin"
        let file: CInt = isInput ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { throw RuleFileError(unreadable: name, code: errno) }
        defer { if !isInput { close(file) } }
        var bytes: [UInt8] = []
        var piece = [UInt8](repeating: 0, count: 64 << 10)
        while case let count = read(file, &piece, piece.count), count != 0 {
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw RuleFileError(unreadable: name, code: errno) }
            bytes += piece[..<count]
            guard bytes.count <= maximumBytes else {
                throw RuleFileError(file: name, "the file has more than \(maximumBytes) bytes")
            }
        }
        try self.init(name: name, bytes: bytes)
    }

    /// Whether the path names something that can be read only once.
    public static func isPipe(_ path: String) -> Bool { path == standardInput || FileKind(path) == .other }

    /// Whether the path names a folder, or a link to one.
    public static func isFolder(_ path: String) -> Bool { path != standardInput && FileKind(path) == .folder }

    /// Whether the file has a node's settings rather than limits. Its parsed fields decide.
    ///
    /// Settings have the field `rules`, too, but there it names files.
    public func hasSettings(named names: [String]) -> Bool {
        var aliasBytes: Int = 0
        guard let root = (try? parsed(aliasBytes: &aliasBytes))?.roots.first, !root.isManifest, !root.isDomain else {
            return false
        }
        if root["rules"]?.items.contains(where: { $0.scalar == nil }) == true { return false }
        return root.fieldNames.contains { $0 != "rules" && names.contains($0) }
    }

    /// The documents of the file that have content. `origin` is the place of the text in a file around it.
    func parsed(
        as format: RuleFile.Format? = nil, origin: Position = .start, aliasBytes: inout Int
    ) throws(DocumentError) -> (roots: [Document], isJSON: Bool) {
        guard text.utf8.count <= RuleFile.maximumBytes else {
            throw DocumentError(
                position: origin,
                message: "the text has \(text.utf8.count) bytes, and the maximum is \(RuleFile.maximumBytes): split it")
        }
        if format ?? RuleFile.format(ofFile: name) == .json { return ([try JSONDocument.read(text, at: origin)], true) }
        return (try YAMLDocument.readAll(text, origin: origin, aliasBytes: &aliasBytes), false)
    }
}

extension Collection<UInt8> {
    /// The lines of a text, for better messages. There is a limit, because each line takes far more memory than a byte.
    var firstLines: [SubSequence] {
        split(separator: UInt8(ascii: "\n"), maxSplits: 200_000, omittingEmptySubsequences: false).prefix(200_000).map {
            $0
        }
    }
}

/// What a path names, after links were followed.
enum FileKind {
    case file
    case folder
    case other
    case missing

    init(_ path: String) {
        var status = stat()
        guard stat(path, &status) == 0 else {
            self = .missing
            return
        }
        self = status.st_mode & S_IFMT == S_IFREG ? .file : status.st_mode & S_IFMT == S_IFDIR ? .folder : .other
    }
}

extension RuleFileError {
    init(unreadable name: String, code: CInt) {
        let remedy: String = code == EACCES ? "check who may read it" : "check the path"
        self.init(file: "", "cannot read '\(name)' (\(String(cString: strerror(code)))): \(remedy)")
    }
}
