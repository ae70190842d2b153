package import MillraceLimiterCore

extension Workload.Load {
    /// How a user's service makes the calls of a load.
    package struct Service: Equatable, Sendable {
        /// What a call asks for after the load's own rule. Only the rule, keys, plan and cost of these loads count.
        package enum Further: Equatable, Sendable {
            /// The call takes all permits, or none.
            case permits([Workload.Load])
            /// The rules are asked in order, until one refuses.
            case chain([Workload.Load])

            package var loads: [Workload.Load] {
                switch self {
                case .permits(let loads), .chain(let loads): loads
                }
            }
        }

        /// A call reserves its cost, works, and commits a part of it.
        package struct Reservation: Equatable, Sendable {
            /// How long the work takes, in nanoseconds.
            package var work: Int64
            package var usedPercent: Int

            package init(work: Int64, usedPercent: Int) { (self.work, self.usedPercent) = (work, usedPercent) }

            /// The tokens that it commits. They are rounded up.
            func used(of cost: Int64) -> Int64 { Int64((Int128(cost) * Int128(usedPercent) + 99) / 100) }
        }

        /// Processes with the Swift client, which share the load evenly.
        package struct Embedded: Equatable, Sendable {
            package var count: Int
            package var weight: Int

            package init(count: Int, weight: Int = 1) { (self.count, self.weight) = (count, weight) }
        }

        package var further: Further?
        package var reservation: Reservation?
        /// The name by which a rule's weights give it a share of the slots.
        package var party: String?
        /// How long a call waits for a free slot, in nanoseconds.
        package var slotWait: Int64?
        /// Nil for one process that calls over HTTP.
        package var embedded: Embedded?

        package init() {}
    }

    /// The load itself, and what its calls ask for besides.
    package var parts: [Workload.Load] { [self] + (service?.further?.loads ?? []) }
}

extension Workload {
    /// Whether its callers are a user's service. Otherwise they sit in the nodes, and ledgers follow their keys.
    package var isService: Bool { loads.contains { $0.service != nil } }

    /// The loads of a service, followed by those of its trials. A trial gets the same load as the rule that it tries.
    package func loadsWithTrials(under rules: [Rule]) -> [Load] {
        var all: [Load] = loads
        for rule in rules {
            for load in loads {
                for var part in load.parts where part.rule == rule.tries {
                    (part.rule, part.service) = (rule.name, Load.Service())
                    (part.perSecond, part.pattern) = (load.perSecond, load.pattern)
                    all.append(part)
                }
            }
        }
        return all
    }
}
