/// Suggests names for a mistyped one.
package enum NearestName {
    /// The maximum number of pairs of letters that one search compares. Anybody can send unknown names.
    static let maximumComparisons = 1 << 16

    /// The candidates that differ from `name` in at most a third of its letters, or in one; closest first, at most
    /// `limit`.
    ///
    /// Complexity: O(n·m) for each candidate, where n and m are the lengths. Only the first 64 bytes of a name count.
    package static func near(_ name: String, among candidates: [String], limit: Int) -> [String] {
        let wanted = Array(name.lowercased().utf8.prefix(64))
        let maximumDistance = max(1, wanted.count / 3)
        var found: [(distance: Int, name: String)] = []
        var comparisons = 0
        for candidate in candidates where comparisons < maximumComparisons {
            let letters = Array(candidate.lowercased().utf8.prefix(64))
            if abs(letters.count - wanted.count) > maximumDistance { continue }
            comparisons += wanted.count * letters.count
            let distance = distance(wanted, letters)
            if distance <= maximumDistance { found.append((distance, candidate)) }
        }
        found.sort { $0.distance != $1.distance ? $0.distance < $1.distance : $0.name < $1.name }
        return found.prefix(limit).map(\.name)
    }

    /// The restricted Damerau-Levenshtein distance: the number of insertions, removals, replacements and swaps of
    /// neighbouring bytes.
    static func distance(_ a: [UInt8], _ b: [UInt8]) -> Int {
        var before: [Int] = []
        var row = Array(0...b.count)
        for i in 0..<a.count {
            var next = [i + 1]
            for j in 0..<b.count {
                var minimum = min(row[j] + (a[i] == b[j] ? 0 : 1), row[j + 1] + 1, next[j] + 1)
                if i > 0, j > 0, a[i] == b[j - 1], a[i - 1] == b[j] { minimum = min(minimum, before[j - 1] + 1) }
                next.append(minimum)
            }
            before = row
            row = next
        }
        return row[b.count]
    }
}
