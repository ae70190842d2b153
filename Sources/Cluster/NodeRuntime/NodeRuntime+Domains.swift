import MillraceClusterState
public import MillraceDescriptors

extension NodeRuntime {
    /// How a domain is to count if its file names no way: as it does now, or else as new domains do.
    public func counting(ofDomain name: String) -> Counting {
        if let stored = domains.first(where: { $0.name.utf8.elementsEqual(name.utf8) })?.counting { return stored }
        // Nodes of earlier releases know no other way.
        return state.format >= .keys ? .standard : .separateBuckets
    }
}
