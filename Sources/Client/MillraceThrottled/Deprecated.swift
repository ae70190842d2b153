// Names of earlier releases. `.ci/releases` fails if one of them is removed.

extension Backoff {
    /// The former spelling of ``init(base:maximum:)``.
    @available(*, deprecated, renamed: "init(base:maximum:)")
    @_disfavoredOverload
    public init(base: Duration = .milliseconds(50), most: Duration = .seconds(10)) {
        self.init(base: base, maximum: most)
    }

    /// The former name of ``maximum``.
    @available(*, deprecated, renamed: "maximum")
    public var most: Duration {
        get { maximum }
        set { maximum = newValue }
    }
}

extension Batcher {
    /// The former spelling of ``init(maximumCount:within:_:)``.
    @available(*, deprecated, renamed: "init(maximumCount:within:_:)")
    public convenience init(
        most: Int, within time: Duration, _ work: @escaping @Sendable ([Request]) async throws -> [Response]
    ) {
        self.init(maximumCount: most, within: time, work)
    }

    /// The former spelling of ``init(maximumCount:within:clock:_:)``.
    @available(*, deprecated, renamed: "init(maximumCount:within:clock:_:)")
    public convenience init<C: Clock>(
        most: Int, within time: Duration, clock: C, _ work: @escaping @Sendable ([Request]) async throws -> [Response]
    ) where C.Duration == Duration {
        self.init(maximumCount: most, within: time, clock: clock, work)
    }
}

extension ReplayQueue.Spill {
    /// The former spelling of ``init(path:maximumBytes:encode:decode:)``.
    @available(*, deprecated, renamed: "init(path:maximumBytes:encode:decode:)")
    public init(
        path: String, mostBytes: Int, encode: @escaping @Sendable (Element) throws -> [UInt8],
        decode: @escaping @Sendable ([UInt8]) throws -> Element
    ) {
        self.init(path: path, maximumBytes: mostBytes, encode: encode, decode: decode)
    }
}
