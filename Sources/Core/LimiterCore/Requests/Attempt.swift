/// Tells one invocation of a call from others with the same ``IdempotencyKey``. All of its attempts have the same
/// value, so an undo can name them, also those that are still on their way. Only its hash is kept.
public struct Attempt: Hashable, Sendable, BitwiseCopyable {
    /// Never 0. It need only differ among the invocations of one id.
    package let bits: UInt32

    /// The longest value, in bytes.
    public static let maximumBytes: Int = 64

    /// That of an automatic id, which has only one invocation.
    public static let only: Attempt = Attempt(random: 1)

    /// Nil unless the text has 1 to ``maximumBytes`` bytes.
    public init?(_ text: RawSpan) {
        guard text.byteCount <= Attempt.maximumBytes, let hash = IdempotencyKey(text) else { return nil }
        self.init(random: hash.high)
    }

    /// The same for a string.
    public init?(_ text: String) {
        var text: String = text
        guard let attempt = text.withUTF8({ Attempt(UnsafeRawBufferPointer($0).bytes) }) else { return nil }
        self = attempt
    }

    /// The value of an invocation that has drawn this random number.
    public init(random number: UInt64) { bits = max(1, UInt32(truncatingIfNeeded: number)) }
}
