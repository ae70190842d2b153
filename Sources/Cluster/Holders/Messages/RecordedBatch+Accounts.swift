import MillraceBasics
import MillraceLimiterCore

// The accounts of a batch travel in the names of further keys, which no request has. Nodes and commands of earlier
// releases ignore such keys. A new field would make them refuse the batch, and a node would disconnect its client.

extension RecordedBatch {
    /// The rule of these keys. No real rule has capital letters.
    private static let carrier: String = "ACCOUNTS"

    /// The keys that carry the accounts; none if the batch has no room for them.
    var carriers: [Key] {
        var writer = ByteWriter()
        for (index, key) in keys.enumerated() {
            guard let account = key.account else { continue }
            writer.write(UInt32(index))
            account.encode(into: &writer)
        }
        let bytes: [UInt8] = writer.bytes
        let carriers: [Key] = stride(from: 0, to: bytes.count, by: Rule.maximumKeyBytes).map { start in
            let part = Array(bytes[start...].prefix(Rule.maximumKeyBytes))
            return Key(rule: Self.carrier, name: part, sample: .max, terms: keys[0].terms, left: 0)
        }
        return keys.count + carriers.count <= Recorder.maximumKeys ? carriers : []
    }

    /// Removes the carriers from the keys, and gives the other keys their accounts.
    mutating func unpackAccounts() throws(DecodingFailure) {
        guard let first = keys.firstIndex(where: { $0.rule == Self.carrier }) else { return }
        var reader = ByteReader(keys[first...].flatMap(\.name))
        keys.removeSubrange(first...)
        while reader.remaining > 0 {
            let index = Int(try reader.read(UInt32.self))
            guard index < keys.count else { throw DecodingFailure("an account for key \(index) of \(keys.count)") }
            keys[index].account = try RecordedAccount(from: &reader)
        }
    }
}
