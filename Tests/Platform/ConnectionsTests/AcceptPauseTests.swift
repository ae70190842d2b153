import MillraceConnections
import NIOCore
import NIOEmbedded
import Testing

@Suite struct AcceptPauseTests {
    @Test func aListenerIsPausedWhenAcceptFails() throws {
        let listener = EmbeddedChannel()
        func reading() -> [Bool] {
            listener.options.filter { $0.option is ChannelOptions.Types.AutoReadOption }.map {
                $0.value as? Bool ?? true
            }
        }
        var errors = 0
        try listener.pipeline.syncOperations.addHandler(AcceptPauseHandler { _ in errors += 1 })
        let error = IOError(errnoCode: 24, reason: "accept")
        for _ in 0..<3 { listener.pipeline.fireErrorCaught(error) }
        #expect(reading() == [false])
        #expect(errors == 1)
        listener.embeddedEventLoop.advanceTime(by: AcceptPauseHandler.pause)
        #expect(reading() == [true])
        listener.pipeline.fireErrorCaught(error)
        #expect(reading() == [false])
        #expect(errors == 2)
    }

    /// A refused connection needs a descriptor until its client closes it.
    @Test func aListenerIsPausedWhileTheBudgetIsUsedUp() throws {
        let listener = EmbeddedChannel()
        func isReading() -> Bool {
            let last = listener.options.last { $0.option is ChannelOptions.Types.AutoReadOption }
            return last?.value as? Bool ?? true
        }
        let budget = BufferBudget(maximumConnections: 2, maximumRefusals: 1)
        try listener.pipeline.syncOperations.addHandler(AcceptPauseHandler(budget: budget) { _ in })
        let accepted = (0..<3).map { _ in EmbeddedChannel() }
        for channel in accepted.prefix(2) {
            listener.pipeline.syncOperations.fireChannelRead(NIOAny(channel as any Channel))
        }
        #expect(isReading())
        listener.pipeline.syncOperations.fireChannelRead(NIOAny(accepted[2] as any Channel))
        #expect(!isReading())
        listener.embeddedEventLoop.advanceTime(by: AcceptPauseHandler.checkInterval)
        #expect(!isReading())
        _ = try accepted[0].finish()
        listener.embeddedEventLoop.advanceTime(by: AcceptPauseHandler.checkInterval)
        #expect(isReading())
    }
}
