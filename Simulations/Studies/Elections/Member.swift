/// The actions that a member requests after an event.
struct Actions<Message: Sendable> {
    var sends: [(to: Int, message: Message)] = []
    /// The numbers of new writes. The driver reports each one when it is durable.
    var writes: [UInt64] = []
}

/// A member of a group that elects a leader, with any algorithm. Places count clockwise from 0.
protocol Member: Sendable {
    associatedtype Message: Sendable

    /// Whether the driver must call it at regular intervals.
    static var usesTime: Bool { get }

    /// The term in which it believes that it leads; nil if it does not. 0 if the algorithm has no terms.
    var reign: UInt64? { get }
    /// The place of the member that it believes to be the leader.
    var leader: Int? { get }
    /// How many times it ran for election.
    var attempts: Int { get }

    mutating func start(_ actions: inout Actions<Message>)
    mutating func receive(_ message: Message, from: Int, _ actions: inout Actions<Message>)
    mutating func tick(_ actions: inout Actions<Message>)
    mutating func written(_ number: UInt64, _ actions: inout Actions<Message>)
}

extension Member {
    mutating func tick(_ actions: inout Actions<Message>) {}
    mutating func written(_ number: UInt64, _ actions: inout Actions<Message>) {}
}
