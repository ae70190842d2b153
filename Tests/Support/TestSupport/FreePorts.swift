import MillraceSystemCalls
import Synchronization

/// Free ports of this machine. They are below those that the kernel uses for outgoing connections, so no connection
/// can take one. No port is given out twice, because its first user may not have opened it yet.
public enum FreePorts {
    /// There are not enough.
    public struct Exhausted: Error {}

    private static let range = 12_000..<32_000
    private static let taken = Mutex<Set<Int>>([])

    public static func take(_ count: Int) throws -> [Int] {
        try taken.withLock { taken in
            var found: [Int] = []
            for _ in 0..<10_000 where found.count < count {
                let port = Int.random(in: range)
                if isFree(port), taken.insert(port).inserted { found.append(port) }
            }
            guard found.count == count else { throw Exhausted() }
            return found
        }
    }

    /// Finds a number that moves all these ports to free ones.
    public static func takeOffset(for ports: [Int]) throws -> Int {
        let offsets = range.lowerBound - ports.min()!..<range.upperBound - ports.max()!
        return try taken.withLock { taken in
            for _ in 0..<10_000 {
                let offset = Int.random(in: offsets)
                let moved = ports.map { $0 + offset }
                guard taken.isDisjoint(with: moved), moved.allSatisfy(isFree) else { continue }
                taken.formUnion(moved)
                return offset
            }
            throw Exhausted()
        }
    }

    private static func isFree(_ port: Int) -> Bool {
        let descriptor: CInt = SocketCalls.open(family: AF_INET, type: SocketCalls.streamType)
        defer { close(descriptor) }
        // A process that another test is starting has a copy of this socket for a moment.
        var on: Int32 = 1
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &on, socklen_t(MemoryLayout<Int32>.size))
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = in_port_t(port).bigEndian
        address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
        return withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
            }
        }
    }
}
