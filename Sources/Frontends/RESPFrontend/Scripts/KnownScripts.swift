import Crypto
public import MillraceBasics

/// The libraries' scripts that a node answers, by their digests and fingerprints.
public struct KnownScripts: Equatable, Sendable {
    /// A SHA-1. Making one allocates nothing.
    struct Digest: Hashable {
        private var high: UInt32 = 0
        private var low: UInt128 = 0

        init(ofScript text: UnsafeRawBufferPointer) {
            var hash = Insecure.SHA1()
            hash.update(bufferPointer: text)
            hash.finalize().withUnsafeBytes { for byte in $0 { append(byte, bits: 8) } }
        }

        /// Nil unless it has 40 hexadecimal digits.
        init?(_ digits: some Collection<UInt8>) {
            guard digits.count == 40 else { return nil }
            for digit in digits {
                let (number, letter) = (digit &- UInt8(ascii: "0"), (digit | 0x20) &- UInt8(ascii: "a"))
                guard number < 10 || letter < 6 else { return nil }
                append(number < 10 ? number : letter + 10, bits: 4)
            }
        }

        @inline(__always)
        private mutating func append(_ value: UInt8, bits: Int) {
            (high, low) = (high << bits | UInt32(low >> (128 - bits)), low << bits | UInt128(value))
        }
    }

    /// The places in ``KnownScript/all``.
    private var places: [Digest: Int] = [:]

    /// Those of this release.
    public static let standard = KnownScripts()

    private init() {
        for (place, script) in KnownScript.all.enumerated() {
            for version in ScriptVersions.all[script.name] ?? [] {
                places[Digest(version.digest.utf8)!] = place
                places[Digest(version.fingerprint.utf8)!] = place
            }
        }
    }

    /// The standard ones, and those of a list of `DIGEST=NAME` with commas in between. A fingerprint is
    /// the digest of one spelling, so it may be given too.
    public init(adding list: String) throws(InvalidValue) {
        self = .standard
        var added: [Digest: Substring] = [:]
        for entry in list.split(whereSeparator: { $0 == "," || $0.isWhitespace }) {
            let parts: [Substring] = entry.split(separator: "=")
            guard parts.count == 2, let digest = Digest(parts[0].utf8) else {
                throw InvalidValue(
                    "'\(entry)' is not valid: write DIGEST=NAME, with the 40 digits of the script's SHA-1")
            }
            guard let place = KnownScript.all.firstIndex(where: { $0.name == parts[1] }) else {
                let names: String = KnownScript.all.map(\.name).sorted().joined(separator: ", ")
                throw InvalidValue("no known script is called '\(parts[1])': use one of \(names)")
            }
            if let other = added.updateValue(parts[1], forKey: digest), other != parts[1] {
                throw InvalidValue("the script \(parts[0]) is given as both '\(other)' and '\(parts[1])': keep one")
            }
            places[digest] = place
        }
    }

    /// The place of the script with this text, or else with this digest.
    func place(of script: UnsafeRawBufferPointer, isText: Bool) -> Int? {
        (isText ? Digest(ofScript: script) : Digest(script)).flatMap { places[$0] }
    }

    /// What a text means, whatever its spacing and comments are; nil if Millrace cannot answer it.
    func recognise(_ text: UnsafeRawBufferPointer) -> RecognisedScript? {
        guard let tokens = ScriptToken.all(in: Array(text)) else { return nil }
        let known: Int? = ScriptToken.plainText(of: tokens).withUnsafeBytes { place(of: $0, isText: true) }
        return known.map { .known($0) } ?? ScriptReader.read(tokens)
    }
}
