import AdminAPI
import LimiterCore
import NIOCore
import Observations

/// The texts of server-sent events. Everything in them is JSON, where control characters are escaped. So an event has
/// exactly one line of data, whatever the keys contain.
enum EventText {
    static func event(_ name: String, _ json: JSONText) -> ByteBuffer {
        var buffer = ByteBuffer()
        buffer.writeString("event: \(name)\ndata: ")
        buffer.writeImmutableBuffer(json.buffer)
        buffer.writeStaticString("\n\n")
        return buffer
    }

    /// The event that says why nothing is known about a followed key.
    static func unknown(_ reason: String) -> ByteBuffer {
        var json = JSONText()
        json.object { $0.field("reason", reason) }
        return event("unknown", json)
    }

    static func json(_ status: ClusterStatus) -> JSONText {
        var json = JSONText()
        json.object { json in
            json.field("node", status.node)
            json.field("leader", raw: status.leader.map { String($0) } ?? "null")
            json.field("term", status.term)
            json.name("members")
            json.array(status.members) { json, member in
                json.object { json in
                    json.field("id", member.id)
                    json.field("address", member.address)
                    json.field("role", member.role)
                    json.field("reachable", member.reachable)
                }
            }
            json.name("ranges")
            json.array(status.ranges) { json, range in
                json.object { json in
                    json.field("id", range.id)
                    json.field("owner", raw: range.owner.map { String($0) } ?? "null")
                    json.field("epoch", range.epoch)
                }
            }
            json.field("commitIndex", status.commitIndex)
            json.field("clusterTimeMs", status.clusterTimeMs)
            json.field("incarnation", status.incarnation)
            json.field("version", status.version)
            json.field("health", status.health)
        }
        return json
    }

    static func json(_ traffic: ClusterTraffic) -> JSONText {
        var json = JSONText()
        json.object { json in
            json.name("nodes")
            json.array(traffic.nodes) { $0.raw(String($1)) }
            json.name("rules")
            json.array(traffic.rules) { json, rule in
                json.object { json in
                    json.field("rule", rule.rule)
                    if let tries = rule.tries { json.field("tries", tries) }
                    json.field("allowedPerSecond", rule.allowed)
                    json.field("limitedPerSecond", rule.limited)
                    json.field("shadowedPerSecond", rule.shadowed)
                    json.field("unavailablePerSecond", rule.unavailable)
                    json.field("inPlacePerSecond", rule.decidedInPlace)
                    json.field("clientTokensPerSecond", rule.clientTokens)
                }
            }
            for (name, delay) in [("medianMs", traffic.medianDelay), ("p99Ms", traffic.p99Delay)] {
                json.field(name, raw: delay.map { "\(Double($0) / 1e6)" } ?? "null")
            }
            json.name("keys")
            json.array(traffic.keys) { json, key in json.object { add(key, to: &$0) } }
            json.name("trialKeys")
            json.array(traffic.trialKeys) { json, key in json.object { add(key, to: &$0) } }
            json.name("timeline")
            json.array(traffic.timeline) { json, entry in
                json.object { json in
                    json.field("atMs", entry.wallTimeMs)
                    json.field("kind", entry.kind.name)
                    json.field("text", entry.text)
                }
            }
        }
        return json
    }

    static func json(_ key: HotKey) -> JSONText {
        var json = JSONText()
        json.object { add(key, to: &$0) }
        return json
    }

    /// Adds the fields of a busy key.
    static func add(_ key: HotKey, to json: inout JSONText) {
        json.field("key", key.key)
        json.field("rule", key.rule)
        json.field("tokens", key.tokens)
        json.field("limit", key.limit)
        json.field("holders", key.holders)
        json.field("admittedPerSecond", key.admittedPerSecond)
        json.field("refusedPerSecond", key.refusedPerSecond)
        json.field("range", key.range)
        json.field("owner", raw: key.owner.map { String($0) } ?? "null")
    }
}
