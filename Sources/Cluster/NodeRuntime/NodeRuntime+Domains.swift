import MillraceClusterState
public import MillraceDescriptors

extension NodeRuntime {
    /// How a domain is to count if its file names no way: as it does now, or else as new domains do.
    public func counting(ofDomain name: String) -> Counting {
        domains.first { $0.name.utf8.elementsEqual(name.utf8) }?.counting ?? .standard
    }
}
