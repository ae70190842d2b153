/// A data plane, such as an Envoy, that has subscribed to a bucket. Later ones have higher numbers.
public struct DataPlaneID: Hashable, Sendable {
    public var rawValue: UInt64

    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
}
