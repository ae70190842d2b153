import Foundation
import Logging
import MillraceSystemCalls

/// systemd, if it has started this process with `Type=notify`.
enum ServiceManager {
    /// Sends `READY=1` as sd_notify(3) describes. It does nothing without `$NOTIFY_SOCKET`.
    static func noteReady() {
        guard let path: String = ProcessInfo.processInfo.environment["NOTIFY_SOCKET"] else { return }
        var name: [UInt8] = Array(path.utf8)
        // An abstract socket's name begins with a byte of 0.
        if name.first == UInt8(ascii: "@") { name[0] = 0 }
        if SocketCalls.send("READY=1", toUnixSocket: name) { return }
        Logger(label: "millrace").warning(
            "cannot tell systemd that the node is ready: check the unit's access to this socket",
            metadata: ["socket": "\(path)"])
    }
}
