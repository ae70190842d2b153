/// One of Redis's numbered databases. Each has its own keys for the commands that carry their limit.
///
/// The keys of rules belong to no database, because all protocols share them.
struct Database {
    let number: Int64
    /// What a key of this database begins with inside the cluster. It is part of the stored usage, so it must not
    /// change. People can read it in lists of keys, and no program has such brackets in its keys by accident.
    let prefix: [UInt8]

    static let count: Int64 = 16
    static let first = Database(number: 0, prefix: [])
}

extension Database {
    /// Nil if there is no database with this number.
    init?(_ number: Int64) {
        guard (0..<Database.count).contains(number) else { return nil }
        self.init(number: number, prefix: number == 0 ? [] : Array("\u{27E6}db\(number)\u{27E7}".utf8))
    }
}
