import ServiceLifecycle

/// Several nodes of one process, as one service.
///
/// A `ServiceGroup` stops its services one after the other. The last nodes would then have no majority, and could not
/// give their ranges back. Here all nodes hear of a graceful shutdown at once.
package struct NodeGroup: Service {
    private let nodes: [Node]

    package init(_ nodes: [Node]) { self.nodes = nodes }

    package func run() async throws {
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            for node in nodes { tasks.addTask { try await node.run() } }
            // The first failure ends the others; `waitForAll` would wait for them.
            for try await _ in tasks {}
        }
    }
}
