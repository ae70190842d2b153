extension Collection<UInt8> {
    /// Whether this is the same password or token as `secret`.
    ///
    /// It always compares all bytes, so the time that it takes does not reveal how many of them are right.
    @inlinable package func isSameSecret(as secret: some Collection<UInt8>) -> Bool {
        var difference = count ^ secret.count
        var expected = secret.makeIterator()
        for byte in self { difference |= Int(byte ^ (expected.next() ?? 0)) }
        return difference == 0
    }
}
