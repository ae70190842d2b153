import MillraceSystemCalls
import NIOCore

/// What an operator can do if a server cannot listen. `option` is the command-line option for its address.
public func listeningRemedy(for error: any Error, option: String) -> String {
    switch (error as? IOError)?.errnoCode {
    case EADDRINUSE: "another process listens there: stop it, or choose another address with \(option) HOST:PORT"
    case EADDRNOTAVAIL: "this machine has no such address: choose one of its own with \(option) HOST:PORT"
    case EACCES: "permission denied: choose port 1024 or higher with \(option) HOST:PORT"
    default: "\(error): check the address given with \(option) HOST:PORT"
    }
}
