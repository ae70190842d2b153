/// A stream of a data plane to the quota service, on any connection.
struct QuotaStreamID: Hashable {
    var rawValue: UInt64
}
