import TestSupport
import Testing

@Suite struct VersionTests {
    @Test(arguments: [
        "Dockerfile", "README.md", "compose.yaml", "kubernetes.yaml", "helm/millrace/Chart.yaml", "../guides/client.md",
    ])
    func deploymentFilesNameTheProgramsVersion(file: String) throws {
        let source = try Repository.text(of: "Sources/Server/MillraceServer/Node+Version.swift")
        let version = try #require(source.firstMatch(of: #/let version: String = "(.+)"/#)).1
        let text = try Repository.text(of: "docs/deploy/\(file)")
        let named = text.matches(of: #/(?:millrace[:_-]|appVersion: )(\d+\.\d+\.\d+)/#).map(\.1)
        #expect(Set(named) == [version])
    }
}
