import MillraceLimiterCore
import NIOCore
import NIOHPACK

/// What the header fields of a request say.
struct CallHead {
    /// Why a request is not a gRPC call at all. It gets an HTTP status instead of a gRPC code.
    enum NoCall: Error, Equatable {
        case notPost
        case wrongContentType

        var status: String {
            switch self {
            case .notPost: "405"
            case .wrongContentType: "415"
            }
        }
    }

    /// Metadata of Millrace: Envoy's messages cannot say that they only report.
    static let purpose = "millrace-purpose"

    var path = ""
    var authorization: String?
    var timeout: String?
    /// Whether the tokens were used before the call, so that their buckets have to pay for them.
    var isCharge = false

    init(_ headers: HPACKHeaders) throws(NoCall) {
        var (isPost, isGRPC) = (false, false)
        for (name, value, _) in headers where !value.hasTooManyMarks {
            switch name {
            case ":path": path = value
            case ":method": isPost = value == "POST"
            case "content-type":
                isGRPC = value.hasPrefix("application/grpc") && !value.hasPrefix("application/grpc-web")
            case "authorization": authorization = value
            case "grpc-timeout": timeout = value
            case CallHead.purpose: isCharge = value == "charge"
            default: continue
            }
        }
        guard isPost else { throw .notPost }
        guard isGRPC else { throw .wrongContentType }
    }
}
