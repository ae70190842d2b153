import MillraceLimiterCore

/// The shapes that cells have, each once and with a number. Replicas may number them differently.
struct ShapeTable: Sendable {
    /// How many users each shape has. A shape's number is its place in this table.
    private var users = WorkTable<CellShape, Int>()

    var count: Int { users.count }
    var all: [CellShape] { users.keys() }

    subscript(number: UInt32) -> CellShape { users.key(at: Int(number)) }

    /// Counts one more user of a shape, and returns the shape's number.
    mutating func use(_ shape: CellShape) -> UInt32 {
        let number = UInt32(users.place(of: shape) ?? users.insert(0, as: shape))
        use(number)
        return number
    }

    mutating func use(_ number: UInt32) { users[at: Int(number)] += 1 }

    mutating func release(_ number: UInt32) { add(-1, toUsersOf: number) }

    /// A shape goes with its last user.
    mutating func add(_ more: Int, toUsersOf number: UInt32) {
        users[at: Int(number)] += more
        if users[at: Int(number)] == 0 { users.removeValue(forKey: self[number]) }
    }
}
