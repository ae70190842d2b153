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
        """
        <!doctype html>
        <html lang="en">
        <head>
        <meta charset="utf-8">
        <meta name="viewport" content="width=device-width, initial-scale=1">
        <meta name="color-scheme" content="light dark">
        <title>Millrace</title>
        <link rel="icon" href="data:,">
        <style nonce="\(nonce)">
        \(style)
        </style>
        </head>
        <body data-needs-token="\(needsToken)">
        \(content)
        <script nonce="\(nonce)">
        \(script)
        </script>
        </body>
        </html>

        """
    }
}
