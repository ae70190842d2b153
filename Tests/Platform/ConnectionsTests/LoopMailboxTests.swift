import MillraceConnections
import MillraceLimiterCore
import NIOEmbedded
import Synchronization
import Testing

@Suite struct LoopMailboxTests {
    private final class Handler: PendingRequestHandler {
        let batches = Mutex<[[UInt64]]>([])

        func submit(_ requests: [PendingRequest], to sink: any DecisionSink) {
            batches.withLock { $0.append(requests.map(\.number)) }
        }
    }

    @Test("Requests wait for the end of the turn, unless they fill a batch", arguments: [-1, 0, 1])
    func batches(beyondFull: Int) throws {
        let (loop, handler, full) = (EmbeddedEventLoop(), Handler(), LoopMailbox.fullBatch)
        let mailbox = LoopMailbox(eventLoop: loop, handler: handler)
        let limit = try Limit(tokens: 1, per: 1_000_000_000, burst: 1)
        let bucket = RequestedBucket(id: BucketID(high: 1, low: 1), range: RangeID(0), limit: limit)
        let numbers = Array(0..<UInt64(full + beyondFull))
        for number in numbers { mailbox.submit([PendingRequest(bucket: bucket, key: [], cost: 1, number: number)]) }
        #expect(handler.batches.withLock { $0.map(\.count) } == (beyondFull < 0 ? [] : [full]))
        loop.run()
        let batches = handler.batches.withLock { $0 }
        #expect(batches.count == (beyondFull > 0 ? 2 : 1) && Array(batches.joined()) == numbers)
    }
}
