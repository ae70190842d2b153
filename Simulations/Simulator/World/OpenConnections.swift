/// The connections over which callers wait for a process's answers.
struct OpenConnections {
    private var resets: [UInt64: () -> Void] = [:]
    private var last: UInt64 = 0

    /// `reset` is called if the process ends while its machine runs.
    mutating func open(reset: @escaping () -> Void) -> UInt64 {
        last += 1
        resets[last] = reset
        return last
    }

    mutating func close(_ connection: UInt64) { resets[connection] = nil }

    func reset() { for connection in resets.keys.sorted() { resets[connection]!() } }
}
