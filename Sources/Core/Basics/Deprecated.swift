// Names that earlier releases had.

/// The former name of ``NodeProcessID``.
@available(*, deprecated, renamed: "NodeProcessID")
public typealias Tenant = NodeProcessID
