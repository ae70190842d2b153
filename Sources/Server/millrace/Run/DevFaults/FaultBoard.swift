import MillraceServer
import NIOCore

/// The memory that `millrace dev` shares with the processes of its nodes. It says there what is wrong with their disks
/// and their links, and they say there that they are ready.
struct FaultBoard: Sendable {
    enum Link: Equatable, Sendable {
        case open(delay: Duration)
        case cut
    }

    /// The places in a node's row. Its links follow them, one for each node.
    private enum Column: Int, CaseIterable {
        case isReady, diskDelay
    }

    private let numbers: SharedNumbers
    private let width: Int

    /// How often those who wait for a change look at the board.
    static let pollInterval: Duration = .milliseconds(5)
    /// The number that stands for a cut link in place of its delay.
    private static let cut: Int64 = -1

    init(of cluster: DevCluster) throws(StartFailure) {
        width = Column.allCases.count + cluster.nodes.count
        numbers = try SharedNumbers(path: cluster.folder.path(of: "faults"), count: width * cluster.nodes.count)
    }

    /// Whether the node's present process has become ready.
    subscript(isReady node: Int) -> Bool {
        get { numbers[index(node, .isReady)] != 0 }
        nonmutating set { numbers[index(node, .isReady)] = newValue ? 1 : 0 }
    }

    subscript(diskDelayOf node: Int) -> Duration {
        get { .nanoseconds(numbers[index(node, .diskDelay)]) }
        nonmutating set { numbers[index(node, .diskDelay)] = TimeAmount(newValue).nanoseconds }
    }

    subscript(linkFrom node: Int, to other: Int) -> Link {
        get {
            let number: Int64 = numbers[index(node, linkTo: other)]
            return number == FaultBoard.cut ? .cut : .open(delay: .nanoseconds(number))
        }
        nonmutating set {
            numbers[index(node, linkTo: other)] =
                if case .open(let delay) = newValue { TimeAmount(delay).nanoseconds } else { FaultBoard.cut }
        }
    }

    private func index(_ node: Int, _ column: Column) -> Int { (node - 1) * width + column.rawValue }

    private func index(_ node: Int, linkTo other: Int) -> Int { (node - 1) * width + Column.allCases.count + other - 1 }
}
