extension Dictionary where Value == Int {
    /// Changes a count. Counts of 0 are not stored.
    @inlinable
    package mutating func add(_ change: Int, to key: Key) {
        let sum = self[key, default: 0] + change
        self[key] = sum == 0 ? nil : sum
    }
}
