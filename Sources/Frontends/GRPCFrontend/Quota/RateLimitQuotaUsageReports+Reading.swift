import MillraceEnvoyRateLimit
import MillraceGRPCMessages
import SwiftProtobuf

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension RateLimitQuotaUsageReports {
    /// Decodes a report, without the buckets that cannot be read.
    ///
    /// Envoy copies header fields into the names of buckets, even if they are not UTF-8. It repeats such a name in each
    /// report. If that ended the stream, one request would take the quotas of all users away.
    init(readablePartOf message: [UInt8]) throws(CallFailure) {
        let parts = try Parts(message: message)
        self.init()
        domain = parts.domain
        bucketQuotaUsages = parts.buckets.compactMap { try? BucketQuotaUsage(serializedBytes: $0) }
    }

    /// A report whose buckets are still bytes.
    private struct Parts: Message, Equatable {
        static let protoMessageName = RateLimitQuotaUsageReports.protoMessageName
        var domain = ""
        var buckets: [Data] = []
        var unknownFields = UnknownStorage()

        mutating func decodeMessage(decoder: inout some SwiftProtobuf.Decoder) throws {
            while let field = try decoder.nextFieldNumber() {
                if field == 1 { try decoder.decodeSingularStringField(value: &domain) }
                if field == 2 { try decoder.decodeRepeatedBytesField(value: &buckets) }
            }
        }

        func traverse(visitor: inout some Visitor) throws {
            try visitor.visitSingularStringField(value: domain, fieldNumber: 1)
            for bucket in buckets { try visitor.visitSingularBytesField(value: bucket, fieldNumber: 2) }
        }

        func isEqualTo(message: any Message) -> Bool { message as? Parts == self }
    }
}
