import MillraceNodeRuntime
import MillraceOwners
import Raft

/// How long a node is busy with an event, in runs where deciding takes time. Meanwhile, its other events wait.
///
/// The figures let a cluster admit about 50,000 calls a second, as three real nodes do on two cores.
enum WorkTime {
    /// In nanoseconds. Every node applies each entry that it writes, and a billed call takes about 80 bytes there.
    private static let perByteOfLog: Int64 = 200
    private static let perAdmissionOfOwner: Int64 = 50_000
    /// For any answer, also a refusal for overload.
    private static let perAnswer: Int64 = 2_000

    static func of(_ outputs: borrowing Outputs) -> Int64 {
        var bytes: Int = 0
        for write in outputs.writes { for entry in write.entries { bytes += entry.payload.count } }
        return perByteOfLog * Int64(bytes) + perAdmissionOfOwner * Int64(outputs.admissions.count)
            + perAnswer * Int64(outputs.decided.count)
    }
}
