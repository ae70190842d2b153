import CMillraceServedFiles
import HTTPTypes
import HummingbirdCore
import NIOCore

/// The page that every node serves at `/`: the cluster, its traffic and its rules, live.
///
/// It contains no data. Its script asks for a token if the node needs one, and reads `GET /v1/events`. It loads nothing
/// else from anywhere, and the browser is told to enforce that.
enum Page {
    static func response(needsToken: Bool) -> Response {
        // Only the page's own script and style may run. So a key that got into the page as HTML could do nothing.
        let nonce = (0..<2).map { _ in String(UInt64.random(in: 0 ... .max), radix: 36) }.joined()
        var response = AdminRoutes.ok(
            ByteBuffer(string: text(nonce: nonce, needsToken: needsToken)), type: "text/html; charset=utf-8")
        response.headers.append(HTTPField(name: .contentSecurityPolicy, value: policy(nonce: nonce)))
        response.headers.append(HTTPField(name: .cacheControl, value: "no-store"))
        response.headers.append(HTTPField(name: .xContentTypeOptions, value: "nosniff"))
        return response
    }

    private static func policy(nonce: String) -> String {
        "default-src 'none'; script-src 'nonce-\(nonce)'; style-src 'nonce-\(nonce)'; connect-src 'self'; "
            + "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    }

    static func text(nonce: String, needsToken: Bool) -> String {
        parts[needsToken ? 1 : 0].joined(separator: nonce)
    }

    /// The text between the nonces: for a node that needs no token, and for one that does.
    private static let parts: [[Substring]] = [false, true].map { needsToken in
        String(cString: millrace_page_html())
            .replacing("{{needsToken}}", with: String(needsToken))
            .replacing("{{style}}", with: String(cString: millrace_page_css()))
            .replacing("{{script}}", with: String(cString: millrace_page_js()))
            .split(separator: "{{nonce}}")
    }
}
