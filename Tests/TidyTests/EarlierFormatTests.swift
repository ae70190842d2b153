import Testing

/// Only the replica knows the formats before the one in which nodes serve (docs/internals/log.md, "Versions").
@Suite struct EarlierFormatTests {
    private static let replica: [String] = ["/Core/Judge/", "/Core/Accounts/", "/Cluster/ClusterState/"]

    @Test func noOtherCodeNamesAnEarlierFormatOrASwitch() {
        let names: [String] = ["fixedMembers", "members", "slots", "keys", "calls", "rates", "ledger"]
        let formats: [String] = names.flatMap { name in
            ["Format.", "format >= .", "format < .", "(to: ."].map { $0 + name }
        }
        let words: [String] = formats + ["Format3", "Semantics", "semantics", "isLegacy", "format.rawValue <"]
        var files: Int = 0
        for file in SourceFile.ofProduct
        where !Self.replica.contains(where: file.path.contains) || file.path.contains("/Proposing/") {
            files += 1
            for line in file.lines
            where line.has("ormat") || line.has("emantics") || line.has("isLegacy") || line.has("upgrade(") {
                #expect(line.isComment || !words.contains(where: line.has), "\(file.path): \(line)")
            }
        }
        #expect(files > 500)
    }

    @Test func nothingIsKeptUnderAnEarlierName() {
        for file in SourceFile.ofProduct where !file.path.hasSuffix(".pb.swift") {
            let hasAlias: Bool = file.lines.contains { $0.has("@available(*, deprecated") }
            #expect(!hasAlias, "\(file.path): delete the alias, and give the upgrade step in the changelog")
        }
    }
}
