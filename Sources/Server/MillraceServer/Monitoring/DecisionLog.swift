import MillraceHolders
package import MillraceLimiterCore
import MillraceOwners
import MillraceSystemCalls
import Synchronization

/// A file with every admission of a node and the clock reading of its decision. Tests use it to check the promise.
///
/// The debug option `--decision-log FILE` turns it on. The file is memory-mapped, so a killed process loses no record.
/// All processes of a machine read the same clock, so their files can be merged.
///
/// A record has 48 bytes, little-endian: identity (16), time (8), cost (8, nanoseconds of virtual time), emission
/// interval (8), tolerance (8).
package final class DecisionLog: AdmissionObserver {
    static let recordBytes = 48
    /// The maximum number of records, which take 96 MiB. Later admissions are not recorded.
    private static let maximumRecords = 2_097_152

    private nonisolated(unsafe) let base: UnsafeMutableRawPointer  // written only at places handed out by `next`
    private let next = Atomic<Int>(0)

    package init(path: String) throws(StartFailure) {
        let descriptor = open(path, O_RDWR | O_CREAT | O_TRUNC, 0o644)
        let size = DecisionLog.recordBytes * DecisionLog.maximumRecords
        guard descriptor >= 0, ftruncate(descriptor, off_t(size)) == 0,
            let base = mmap(nil, size, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0), base != MAP_FAILED
        else {
            throw StartFailure(.disk, "cannot write the decision log '\(path)': \(String(cString: strerror(errno)))")
        }
        close(descriptor)
        self.base = base
    }

    deinit { munmap(base, DecisionLog.recordBytes * DecisionLog.maximumRecords) }

    package func admitted(_ bucket: RequestedBucket, cost: Int64, at clock: ClockTime) {
        note(
            bucket.id, time: bucket.time(of: cost) ?? 0, emissionInterval: bucket.terms.emissionInterval,
            tolerance: bucket.terms.tolerance, at: clock)
    }

    func note(_ admission: Owner.Admission) {
        note(
            admission.id, time: admission.time, emissionInterval: admission.terms.emissionInterval,
            tolerance: admission.terms.tolerance, at: admission.at)
    }

    func note(_ admission: Lender.ClientAdmission) {
        note(
            admission.id, time: admission.time, emissionInterval: admission.terms.emissionInterval,
            tolerance: admission.terms.tolerance, at: admission.at)
    }

    private func note(_ id: BucketID, time: Int64, emissionInterval: Int64, tolerance: Int64, at clock: ClockTime) {
        let place = next.add(1, ordering: .relaxed).oldValue
        guard place < DecisionLog.maximumRecords else { return }
        let record = base + place * DecisionLog.recordBytes
        record.storeBytes(of: id.high, toByteOffset: 0, as: UInt64.self)
        record.storeBytes(of: id.low, toByteOffset: 8, as: UInt64.self)
        record.storeBytes(of: clock.ns, toByteOffset: 16, as: Int64.self)
        record.storeBytes(of: time, toByteOffset: 24, as: Int64.self)
        record.storeBytes(of: emissionInterval, toByteOffset: 32, as: Int64.self)
        record.storeBytes(of: tolerance, toByteOffset: 40, as: Int64.self)
    }
}
