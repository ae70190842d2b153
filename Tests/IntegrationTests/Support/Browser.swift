import Foundation
import TestSupport

/// A real Chromium, driven through `chromedriver` by the WebDriver protocol.
final class Browser {
    private let driver: ChildProcess
    private let folder: TemporaryFolder
    private let port: Int
    private var session = ""

    private init() throws {
        folder = try TemporaryFolder()
        port = try FreePorts.take(1)[0]
        driver = try ChildProcess(
            Tool.path("chromedriver"), ["--port=\(port)"], output: folder.file("output"), errors: folder.file("errors"))
    }

    /// Opens a page in a new browser, and closes the browser after `body`.
    static func open(_ url: String, _ body: (Browser) throws -> Void) throws {
        let browser = try Browser()
        defer { browser.driver.destroy() }
        let isRunning = eventually(within: 60) { (try? browser.call("GET /status")) != nil }
        guard isRunning else { throw HarnessError("chromedriver does not answer") }
        let options: [String: Any] = [
            "binary": try Tool.path("chromium"),
            "args": ["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"],
            "prefs": ["download.default_directory": browser.folder.path],
        ]
        let capabilities: [String: Any] = [
            "browserName": "chrome", "goog:loggingPrefs": ["browser": "ALL"], "goog:chromeOptions": options,
        ]
        let made = try browser.call("POST /session", ["capabilities": ["alwaysMatch": capabilities]])
        guard let id = (made as? [String: Any])?["sessionId"] as? String else {
            throw HarnessError("no session with Chromium: \(made)")
        }
        browser.session = "/session/\(id)"
        defer { _ = try? browser.call("DELETE \(browser.session)") }
        _ = try browser.call("POST \(browser.session)/url", ["url": url])
        try body(browser)
    }

    /// Waits for a file that the page saves, and returns its text.
    func download(_ name: String) -> String {
        _ = eventually(within: 60) { !Binary.text(of: folder.file(name)).isEmpty }
        return Binary.text(of: folder.file(name))
    }

    /// Runs a script in the page, and returns what it returns.
    func run(_ script: String) throws -> Any {
        try call("POST \(session)/execute/sync", ["script": script, "args": [Any]()])
    }

    /// Runs a script that passes its result to `arguments[0]` later.
    func runAndWait(_ script: String) throws -> Any {
        try call("POST \(session)/execute/async", ["script": script, "args": [Any]()])
    }

    /// Types into an element with the keyboard. A tab moves on to the next one, and a line break sends the form.
    func type(_ text: String, into selector: String) throws {
        _ = try call("POST \(session)/element/\(try element(selector))/value", ["text": text])
    }

    func click(_ selector: String) throws {
        _ = try call("POST \(session)/element/\(try element(selector))/click", [:])
    }

    /// Clicks twice in quick succession. The second click hits the element even if the first one has moved it.
    func doubleClick(_ selector: String) throws {
        try click(selector)
        let event: String = "new MouseEvent('click', {detail: 2, bubbles: true, cancelable: true})"
        _ = try run("document.querySelector('\(selector)').dispatchEvent(\(event))")
    }

    func reload() throws { _ = try call("POST \(session)/refresh", [:]) }

    /// Waits until an element is visible and contains this text, and calls `meanwhile` again and again.
    func wait(for text: String, in selector: String, meanwhile: () throws -> Void = {}) throws {
        let script = "const e = document.querySelector('\(selector)'); return e?.checkVisibility() ? e.innerText : null"
        var shown: String?
        let isShown = try eventually(within: 60, every: 0.1) {
            try meanwhile()
            shown = try run(script) as? String
            return shown.map { text.isEmpty || $0.contains(text) } ?? false
        }
        if !isShown { throw HarnessError("\(selector) shows '\(shown ?? "")' instead of '\(text)'") }
    }

    /// Shows the page on a screen of this size in CSS pixels, and returns a picture of it as PNG. Without a height,
    /// that is the whole page.
    func picture(width: Int, height: Int?, isDark: Bool) throws -> Data {
        func command(_ name: String, _ parameters: [String: Any]) throws -> [String: Any] {
            try call("POST \(session)/goog/cdp/execute", ["cmd": name, "params": parameters]) as? [String: Any] ?? [:]
        }
        let scheme = ["name": "prefers-color-scheme", "value": isDark ? "dark" : "light"]
        _ = try command("Emulation.setEmulatedMedia", ["features": [scheme]])
        _ = try command("Emulation.setScrollbarsHidden", ["hidden": true])
        func resize(to height: Int) throws {
            _ = try command(
                "Emulation.setDeviceMetricsOverride",
                ["width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600])
        }
        try resize(to: height ?? 600)
        if height == nil {
            try resize(to: try run("return document.documentElement.scrollHeight") as? Int ?? 600)
        }
        let picture = try command("Page.captureScreenshot", ["format": "png"])["data"] as? String
        guard let data = picture.flatMap({ Data(base64Encoded: $0) }) else { throw HarnessError("no picture") }
        return data
    }

    /// What the page and the browser have written to the console since the last call.
    func console() throws -> [String] {
        let entries = try call("POST \(session)/se/log", ["type": "browser"]) as? [[String: Any]] ?? []
        return entries.map { "\($0["level"] ?? ""): \($0["message"] ?? "")" }
    }

    private func element(_ selector: String) throws -> String {
        let found = try call("POST \(session)/element", ["using": "css selector", "value": selector])
        guard let element = (found as? [String: String])?.values.first else { throw HarnessError("no \(selector)") }
        return element
    }

    private func call(_ line: String, _ body: [String: Any]? = nil) throws -> Any {
        let data = try body.map { try JSONSerialization.data(withJSONObject: $0) } ?? Data()
        let head = "\(line) HTTP/1.1\r\nHost: 127.0.0.1:\(port)\r\nContent-Type: application/json\r\n"
        let socket = try Socket(host: "127.0.0.1", port: port, timeout: 120)
        try socket.write(Array((head + "Content-Length: \(data.count)\r\n\r\n").utf8) + data)
        // chromedriver never closes a connection, so the end of an answer is where its JSON is complete.
        var answer: [UInt8] = []
        while try socket.read(into: &answer) {
            guard let end = Data(answer).firstRange(of: Data("\r\n\r\n".utf8)),
                let json = try? JSONSerialization.jsonObject(with: Data(answer[end.upperBound...])) as? [String: Any]
            else { continue }
            let value = json["value"] ?? NSNull()
            if let error = (value as? [String: Any])?["error"] { throw HarnessError("\(line): \(error), \(value)") }
            return value
        }
        throw HarnessError("\(line): chromedriver has closed the connection")
    }
}
