/// How much work a ``Door`` lets into its stage at a time. It follows the speed at which the stage takes work.
///
/// Say that the timeout is 1 s and the usual size 2,048. A stage that takes 100,000 calls a second gets 12,500, which
/// keep it busy for an eighth of a second. One that takes 10,000 keeps the usual size, since a slow disk or a far
/// region would take even fewer with less. One that takes 1,000 gets 500, or its calls would time out inside.
struct DoorWindow: Sendable {
    private let usual: Int
    /// In nanoseconds.
    private let timeout: Int64
    private(set) var size: Int
    /// What has entered since ``countedSince``.
    private var entered: Int = 0
    private var countedSince = ClockTime(ns: 0)

    init(usual: Int, timeout: Int64) { (self.usual, self.timeout, size) = (usual, timeout, usual) }

    /// Begins anew. While nothing has waited, the count has shown the load and not the speed.
    mutating func reset(now: ClockTime) { (size, entered, countedSince) = (usual, 0, now) }

    mutating func count(_ weight: Int) { entered &+= weight }

    /// Call it when the stage has just made room for work that waits.
    mutating func adapt(now: ClockTime) {
        guard now - countedSince >= timeout / 4 else { return }
        let perTimeout = Int(clamping: Int128(entered) * Int128(timeout) / Int128(now - countedSince))
        let wanted: Int = max(perTimeout / 8, min(usual, perTimeout / 2))
        // One pause says little about the speed, so the size only halves.
        size = min(8 * usual, max(wanted, size / 2, usual / 16))
        (entered, countedSince) = (0, now)
    }
}
