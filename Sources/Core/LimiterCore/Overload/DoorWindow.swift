/// How much work a ``Door`` lets into its stage at a time. It shrinks if the stage is so slow that work would time out
/// inside.
///
/// Say that the timeout is 1 s and the usual size 1,024. A stage that takes 1,000 calls a second gets 500. One that
/// takes 3,000 keeps the usual size, since a slow disk would take even fewer with less. A fast stage gets no more: the
/// leader's calls are the fastest, so its window would grow at the cost of the other nodes' quiet rules.
///
/// A quiet rule's call passes the lines, but waits for the work inside. So while there are such calls, the window holds
/// only about 40 ms of work, down to half of its usual size.
struct DoorWindow: Sendable {
    private let usual: Int
    /// In nanoseconds.
    private let timeout: Int64
    private(set) var size: Int
    /// What has entered since ``countedSince``.
    private var entered: Int = 0
    private var countedSince = ClockTime(ns: 0)
    private var hurriesUntil: ClockTime = .distantPast

    init(usual: Int, timeout: Int64) { (self.usual, self.timeout, size) = (usual, timeout, usual) }

    /// Begins anew. While nothing has waited, the count has shown the load and not the speed.
    mutating func reset(now: ClockTime) { (size, entered, countedSince) = (usual, 0, now) }

    mutating func count(_ weight: Int) { entered &+= weight }

    /// Notes that a call has entered while another rule's calls wait.
    mutating func noteQuietRule(now: ClockTime) { hurriesUntil = now + timeout }

    /// Call it when the stage has just made room for work that waits.
    mutating func adapt(now: ClockTime) {
        let hurries: Bool = now < hurriesUntil
        guard now - countedSince >= timeout / (hurries && size > usual / 2 ? 16 : 4) else { return }
        func work(of time: Int64) -> Int { Int(clamping: Int128(entered) * Int128(time) / Int128(now - countedSince)) }
        let most: Int = hurries ? min(usual, max(usual / 2, work(of: timeout / 24))) : usual
        // One pause says little about the speed, so the size only halves.
        size = min(most, max(work(of: timeout / 2), size / 2, usual / 16))
        (entered, countedSince) = (0, now)
    }
}
