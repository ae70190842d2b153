/// The open connections of a node by address. It decides who loses when there are too many.
///
/// A connection is a stranger until it has presented a token, or, where none is needed, has sent a request. Strangers
/// are evicted first, and then the address with the most connections. So no address can lock the others out.
package struct ConnectionTable<Address: Hashable> {
    package enum Outcome: Equatable {
        case granted
        /// The connection has taken the place of this one.
        case grantedInstead(of: UInt64)
        case refused
    }

    /// The connections of one address, in the order in which they arrived or presented their tokens.
    private struct Party {
        var strangers: [UInt64] = []
        var known: [UInt64] = []

        var count: Int { strangers.count + known.count }
        /// The connection that it gives up first.
        var loser: UInt64 { strangers.first ?? known.last ?? 0 }
    }

    private let maximum: Int
    private let sparedStrangers: Int
    private var parties: [Address: Party] = [:]
    private var strangers = 0
    private(set) var count = 0

    /// Every connection starts unauthenticated, so up to `sparedStrangers` of those are treated normally.
    package init(maximum: Int, sparedStrangers: Int) {
        self.maximum = maximum
        self.sparedStrangers = sparedStrangers
    }

    /// Adds a connection. Newer ones have higher numbers. If the table is full, this looks at every address.
    package mutating func enter(_ number: UInt64, from address: Address) -> Outcome {
        var outcome = Outcome.granted
        if count >= maximum {
            guard let (other, party) = greediest(beside: address) else { return .refused }
            outcome = .grantedInstead(of: party.loser)
            leave(party.loser, from: other)
        }
        parties[address, default: Party()].strangers.append(number)
        strangers += 1
        count += 1
        return outcome
    }

    /// Notes that a connection is no longer a stranger.
    package mutating func recognize(_ number: UInt64, from address: Address) {
        guard let index = parties[address]?.strangers.lastIndex(of: number) else { return }
        parties[address]?.strangers.remove(at: index)
        parties[address]?.known.append(number)
        strangers -= 1
    }

    /// Removes a connection, unless it has lost its place already.
    package mutating func leave(_ number: UInt64, from address: Address) {
        recognize(number, from: address)
        guard let index = parties[address]?.known.lastIndex(of: number) else { return }
        parties[address]?.known.remove(at: index)
        if parties[address]?.count == 0 { parties[address] = nil }
        count -= 1
    }

    /// The party that has to make room for a connection from `address`. Connection numbers break ties.
    private func greediest(beside address: Address) -> (key: Address, value: Party)? {
        if strangers > sparedStrangers {
            return parties.max {
                ($0.value.strangers.count, $1.value.loser) < ($1.value.strangers.count, $0.value.loser)
            }
        }
        let largest = parties.max { ($0.value.count, $0.value.loser) < ($1.value.count, $1.value.loser) }
        // Two addresses with nearly the same number would displace each other forever.
        guard let largest, largest.value.count > (parties[address]?.count ?? 0) + 1 else { return nil }
        return largest
    }
}
