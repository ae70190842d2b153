import Foundation
import Glibc
import Synchronization

/// Delays packets between TUN devices, for kernels without netem.
///
/// The last byte of a packet's IPv4 destination is the number of the device at which it comes out, from 1.
final class DelayLine: Sendable {
    private let devices: [Int32]
    private let isStopped = Atomic(false)

    /// Creates the devices. They exist until ``stop()``.
    init(devices names: [String], milliseconds: Int) throws {
        devices = try names.map(DelayLine.create)
        Thread { [self] in run(delay: Int64(milliseconds) * 1_000_000) }.start()
    }

    func stop() { isStopped.store(true, ordering: .relaxed) }

    private static func create(_ name: String) throws -> Int32 {
        // TUNSETIFF takes a `struct ifreq`: 16 bytes of name, and then the flags IFF_TUN and IFF_NO_PI.
        var request = Array(name.utf8) + [UInt8](repeating: 0, count: 40 - name.utf8.count)
        let device = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC)
        let result: Int32 = request.withUnsafeMutableBytes { bytes in
            bytes.storeBytes(of: 0x1001, toByteOffset: 16, as: UInt16.self)
            return ioctl(device, 0x4004_54CA, bytes.baseAddress!)
        }
        guard result == 0 else {
            close(device)
            throw TestNetwork.NotPossible()
        }
        return device
    }

    private func run(delay: Int64) {
        var packets: [(due: Int64, bytes: [UInt8])] = []
        var buffer = [UInt8](repeating: 0, count: 2_048)
        while !isStopped.load(ordering: .relaxed) {
            let now = MachineClock.now()
            for device in devices {
                while case let count = read(device, &buffer, 2_048), count >= 20 {
                    if buffer[0] >> 4 == 4 { packets.append((now + delay, Array(buffer[..<count]))) }
                }
            }
            while let (due, bytes) = packets.first, due <= now {
                packets.removeFirst()
                let target = Int(bytes[19]) - 1
                if devices.indices.contains(target) { _ = write(devices[target], bytes, bytes.count) }
            }
            usleep(500)
        }
        for device in devices { close(device) }
    }
}
