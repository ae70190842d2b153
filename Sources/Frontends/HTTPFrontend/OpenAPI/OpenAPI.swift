import CMillraceServedFiles
import HummingbirdCore
import NIOCore

/// The description of the HTTP interface at `/openapi.json` (OpenAPI 3.1).
///
/// Tests compare its paths and methods with ``Route``, and its limits with those of the code. Another one lets
/// schemathesis try all of it against a running node.
enum OpenAPI {
    static let text = String(cString: millrace_openapi_json())

    static let response = AdminRoutes.ok(ByteBuffer(string: text), type: "application/json")
}
