/// What a bucket or a window had left when it answered a purchase.
public enum QuotaLevel: Equatable, Sendable {
    /// A token bucket that will be full after so many nanoseconds.
    case bucket(fullAfter: Int64)
    /// A window that ends after so many nanoseconds, and gets no tokens until then.
    case window(remaining: Int64, endsAfter: Int64)
}
