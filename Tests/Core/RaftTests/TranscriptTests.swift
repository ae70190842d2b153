import Foundation
import Testing

/// Runs the scenarios in `Transcripts`. Their expected results come from the paper, the thesis and other projects' bug
/// reports, and were not recorded. If a transcript fails, find out whether the code or the transcript is right.
struct TranscriptTests {
    private static let folder = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "Transcripts")
    static let names = (try? FileManager.default.contentsOfDirectory(atPath: folder.path))?.sorted() ?? []

    @Test(arguments: names)
    func transcript(name: String) throws {
        let text = try String(contentsOf: Self.folder.appending(path: name), encoding: .utf8)
        let transcript = try Transcript.play(text)
        #expect(transcript.played == transcript.expected, "what happened instead:\n\(transcript.played)")
    }

    @Test("The transcripts are found")
    func found() { #expect(Self.names.count >= 10) }
}
