/// `CLIENT TRACKING`. A counter can change at any node without this one hearing of it. So each read is invalidated at
/// once, and clients cache nothing.
extension Session {
    mutating func setTracking(_ bytes: UnsafeRawBufferPointer) {
        let words: [String] = (2..<parser.argumentCount).map {
            Session.text(parser.argument($0, in: bytes)).lowercased()
        }
        guard words[0] == "on" || words[0] == "off" else { return fail("ERR syntax error") }
        guard
            words[0] == "off" || !zip(words, words.dropFirst()).contains(where: { $0 != "prefix" && $1 == "redirect" })
        else { return fail("ERR invalidations cannot be redirected; use HELLO 3, or turn the client's cache off") }
        isTracking = words[0] == "on"
        output.simple("OK")
    }

    mutating func track(_ key: UnsafeRawBufferPointer) {
        if isTracking { trackedKeys.append(Array(key)) }
    }

    /// Adds the message for the keys that were read. It must not come inside the reply to `EXEC`.
    mutating func invalidate() {
        let keys: [[UInt8]] = trackedKeys
        trackedKeys = []
        guard output.version == .resp3 else { return }
        reply { output in
            output.push(count: 2)
            output.bulk("invalidate")
            output.array(count: keys.count)
            for key in keys { key.withUnsafeBytes { output.bulk($0) } }
        }
    }
}
