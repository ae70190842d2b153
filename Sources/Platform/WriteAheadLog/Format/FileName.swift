import MillraceBasics

/// The names of the files in a data folder. Numbers are padded hexadecimal, so that names sort as the numbers do.
package enum FileName {
    /// The file that says whose folder it is (``DataIdentity``).
    package static let identity = "identity"
    /// The suffix of a file that is still being written. After a crash, the next start removes such files.
    package static let unfinishedSuffix = ".unfinished"

    private static let segmentPrefix = "segment-"
    private static let snapshotPrefix = "snapshot-"

    package static func segment(_ number: UInt32) -> String { segmentPrefix + UInt64(number).hexadecimal(digits: 8) }

    package static func snapshot(_ mark: SnapshotMark) -> String {
        snapshotPrefix + mark.index.hexadecimal() + "-" + mark.term.hexadecimal()
    }

    /// The number in a segment's name; nil for any other name.
    package static func segmentNumber(_ name: String) -> UInt32? {
        guard name.hasPrefix(segmentPrefix), let number = UInt32(name.dropFirst(segmentPrefix.count), radix: 16),
            segment(number) == name
        else { return nil }
        return number
    }

    /// Index and term in a snapshot's name; nil for any other name.
    package static func snapshotMark(_ name: String) -> SnapshotMark? {
        guard name.hasPrefix(snapshotPrefix) else { return nil }
        let parts = name.dropFirst(snapshotPrefix.count).split(separator: "-", omittingEmptySubsequences: false)
        guard parts.count == 2, let index = UInt64(parts[0], radix: 16), let term = UInt64(parts[1], radix: 16) else {
            return nil
        }
        let mark = SnapshotMark(index: index, term: term)
        return snapshot(mark) == name ? mark : nil
    }
}
