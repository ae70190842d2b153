import Crypto

/// The scripts that clients can call by their SHA-1 digest, beside those that ``KnownScripts`` lists.
///
/// A full cache forgets its oldest script, and clients send that again when they get `NOSCRIPT`. Scripts from
/// `SCRIPT LOAD` go last, because some programs make a new script for each `EVAL`.
package struct ScriptCache {
    private struct Entry {
        var script: RecognisedScript
        var isLoaded: Bool
        /// Later entries have higher numbers.
        var number: Int

        var rank: (Int, Int) { (isLoaded ? 1 : 0, number) }
    }

    /// The maximum number of scripts.
    package static let capacity = 256

    private var entries: [String: Entry] = [:]
    private var additions = 0

    /// The name of a script in `EVALSHA`: 40 hexadecimal digits in lower case.
    static func digest(of source: UnsafeRawBufferPointer) -> String {
        var hash = Insecure.SHA1()
        hash.update(bufferPointer: source)
        let digits = hash.finalize().flatMap { [$0 >> 4, $0 & 0xf] }
        return String(
            decoding: digits.map { $0 + ($0 < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10) }, as: UTF8.self)
    }

    subscript(_ digest: String) -> RecognisedScript? { entries[digest]?.script }

    mutating func add(_ script: RecognisedScript, digest: String, isLoaded: Bool) {
        if entries[digest] == nil, entries.count >= ScriptCache.capacity,
            let oldest = entries.min(by: { $0.value.rank < $1.value.rank })
        {
            entries[oldest.key] = nil
        }
        additions &+= 1
        entries[digest] = Entry(
            script: script, isLoaded: isLoaded || entries[digest]?.isLoaded == true, number: additions)
    }
}
