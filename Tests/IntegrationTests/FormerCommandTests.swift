import TestSupport
import Testing

extension SystemTests {
    /// Commands of earlier releases that have another name today.
    @Suite(.timeLimit(.minutes(5)))
    struct FormerCommandTests {
        @Test func benchReserveIsBenchBounds() throws {
            let result = try Binary.run("bench", "reserve", "--help")
            #expect(result.code == 0, "\(result.errors)")
            #expect(result.output.contains("USAGE: millrace bench bounds"), "\(result.output)")
        }
    }
}
