package import MillracePeerTransport
package import WriteAheadLog

/// What stands between a node and its machine's disk and network. `millrace dev` makes them fail with it.
package protocol Hardware: Sendable {
    /// The disk for the log, in place of `real`.
    func disk(_ real: any Disk) -> any Disk

    /// What handles the connections to other nodes, in place of `real`.
    func connections(_ real: any PeerProtection) -> any PeerProtection
}
