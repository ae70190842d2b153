/// A warning that may apply to many rows of a table. It is printed once, for the first of them.
struct RowWarning {
    private(set) var first: (line: Int, message: String)?
    private(set) var count: Int = 0

    mutating func add(line: Int, _ message: @autoclosure () -> String) {
        count += 1
        if line < first?.line ?? .max { first = (line, message()) }
    }

    /// Prints nothing unless it has a row.
    func print(file: String) {
        guard let first else { return }
        warn("\(file):\(first.line): \(first.message) (\(KeyStatusText.count(count, "such row")))")
    }
}
