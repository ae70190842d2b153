import Foundation
import Logging

/// systemd, if it has started this process with `Type=notify`.
enum ServiceManager {
    /// Sends `READY=1` as sd_notify(3) describes. It does nothing without `$NOTIFY_SOCKET`.
    static func noteReady() {
        #if os(Linux)
            guard let path: String = ProcessInfo.processInfo.environment["NOTIFY_SOCKET"] else { return }
            if !send("READY=1", to: path) {
                Logger(label: "millrace").warning(
                    "cannot tell systemd that the node is ready: check the unit's access to this socket",
                    metadata: ["socket": "\(path)"])
            }
        #endif
    }

    #if os(Linux)
        private static func send(_ message: String, to path: String) -> Bool {
            // An abstract socket's name begins with a byte of 0.
            let name: [UInt8] = path.hasPrefix("@") ? [0] + path.utf8.dropFirst() : Array(path.utf8)
            var address = sockaddr_un()
            guard name.count < MemoryLayout.size(ofValue: address.sun_path) else { return false }
            address.sun_family = sa_family_t(AF_UNIX)
            withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: name) }
            let file: CInt = socket(AF_UNIX, CInt(SOCK_DGRAM.rawValue), 0)
            guard file >= 0 else { return false }
            defer { close(file) }
            let length = socklen_t(MemoryLayout<sa_family_t>.size + name.count)
            return withUnsafePointer(to: address) { pointer in
                pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                    sendto(file, message, message.utf8.count, 0, $0, length) >= 0
                }
            }
        }
    #endif
}
