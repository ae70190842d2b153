import FrontendBudget
import LimiterCore
import RuleFiles

extension OpenAPI {
    static let schemas: String = """
        "schemas": {
        \(requestSchemas),
        \(ruleSchemas),
        \(answerSchemas)
        }
        """

    /// An object with these properties, and no others.
    private static func closed(required: [String], _ properties: String) -> String {
        """
        {"type": "object", "additionalProperties": false, "required": \(required), "properties": {\(properties)}}
        """
    }

    /// A rule, which limits the rate or the requests in progress.
    private static func limited(required: [String], _ properties: String) -> String {
        """
        {"anyOf": [{"required": ["rate"]}, {"required": ["concurrency"], "not": {"required": ["burst"]}}],
          "type": "object", "additionalProperties": false, "required": \(required), "properties": {\(properties)}}
        """
    }

    /// An object with these properties. Later versions may add others.
    private static func open(_ properties: [(name: String, schema: String)], optional: [(String, String)] = [])
        -> String
    {
        let all = (properties + optional).map { "\"\($0.0)\": \($0.1)" }.joined(separator: ", ")
        return "{\"type\": \"object\", \"required\": \(properties.map(\.name)), \"properties\": {\(all)}}"
    }

    private static func list(of item: String) -> String { "{\"type\": \"array\", \"items\": \(item)}" }

    private static let string = "{\"type\": \"string\"}"
    /// The name of a rule that is expected to exist.
    private static let ruleInForce = "{\"type\": \"string\", \"examples\": [\"api\"]}"
    private static let flag = "{\"type\": \"boolean\"}"
    private static let number = "{\"type\": \"number\", \"minimum\": 0}"
    private static let count = "{\"type\": \"integer\", \"minimum\": 0}"
    private static let nodeOrNone = "{\"type\": [\"integer\", \"null\"]}"
    private static let cost =
        "{\"type\": \"integer\", \"format\": \"int64\", \"minimum\": 0, \"maximum\": \(Int64.max), \"default\": 1}"
    private static let milliseconds =
        "{\"type\": \"integer\", \"format\": \"int64\", \"minimum\": 0, \"maximum\": \(Int64.max)}"

    private static func reference(_ name: String) -> String { "{\"$ref\": \"#/components/schemas/\(name)\"}" }

    // MARK: Requests

    private static let requestSchemas: String = """
        "Key": {"type": "string", "minLength": 1, "maxLength": \(Rule.maximumKeyBytes),
          "description": "What the limit counts, such as a user: 1 to \(Rule.maximumKeyBytes) bytes in UTF-8.",
          "examples": ["user:42"]},
        "Priority": {"enum": ["normal", "critical"], "default": "normal"},
        "Descriptors": {"type": "object", "required": ["domain", "descriptors"], "properties": {
          "domain": {"type": "string", "minLength": 1, "examples": ["web"]},
          "descriptors": {"type": "array", "minItems": 1, "maxItems": 64, "items": {
            "type": "object", "properties": {"entries": {"type": "array", "items": {
              "type": "object", "properties": {"key": \(string), "value": \(string)}}}}}},
          "hitsAddend": {"type": "integer", "minimum": 0, "maximum": \(UInt32.max)}}},
        "Acquire": {"oneOf": [\(reference("AcquireOne")), \(reference("AcquireSeveral"))]},
        "AcquireOne": \(closed(required: ["rule", "key"], """
            "rule": \(ruleInForce), "key": \(reference("Key")), "cost": \(cost), "waitMs": \(milliseconds),
              "priority": \(reference("Priority"))
            """)),
        "AcquireSeveral": \(closed(required: ["permits"], """
            "permits": {"type": "array", "minItems": 1, "maxItems": \(AcquireBody.maximumPermits),
                          "items": \(reference("Permit"))},
              "priority": \(reference("Priority"))
            """)),
        "Permit": \(closed(required: ["rule", "key"], """
            "rule": \(ruleInForce), "key": \(reference("Key")), "cost": \(cost)
            """)),
        "Reserve": \(closed(required: ["rule", "key"], """
            "rule": \(ruleInForce), "key": \(reference("Key")), "priority": \(reference("Priority")),
              "cost": {"type": "integer", "format": "int64", "minimum": 1, "maximum": \(Int64.max), "default": 1},
              "ttlMs": {"type": "integer", "minimum": 1, "maximum": \(OpenReservations.maximumTTL),
                        "default": \(OpenReservations.defaultTTL)}
            """)),
        "Commit": \(closed(required: ["actual"], "\"actual\": \(milliseconds)")),
        "ChargeRequest": \(closed(
            required: ["rule", "key"],
            """
            "rule": \(ruleInForce), "key": \(reference("Key")),
              "cost": {"type": "integer", "format": "int64", "minimum": 1, "maximum": \(Int64.max), "default": 1}
            """)),
        "SlotRequest": \(closed(required: ["rule", "key"], """
            "rule": \(ruleInForce), "key": \(reference("Key")),
              "client": {"description": "Whose share of the slots it is.", "type": "string"}, "waitMs": \(milliseconds)
            """)),
        "Integer": {"description": "An integer, possibly in quotes; null for 0.",
          "oneOf": [{"type": "integer", "minimum": \(-Int64.max), "maximum": \(Int64.max)},
                    {"type": "string", "pattern": "^-?(0|[1-9][0-9]{0,17})$"}, {"type": "null"}]},
        "RateLimits": {"type": "object", "properties": {
          "requests": {"type": ["array", "null"], "maxItems": \(GubernatorRoutes.maximumRequests),
                       "items": \(reference("RateLimitRequest"))}}},
        "RateLimitRequest": {"type": "object", "properties": {
          "name": {"type": ["string", "null"]}, "uniqueKey": {"type": ["string", "null"]}, "hits": \(reference("Integer")),
          "limit": \(reference("Integer")), "burst": \(reference("Integer")),
          "duration": {"description": "In milliseconds.", "$ref": "#/components/schemas/Integer"},
          "algorithm": {"description": "TOKEN_BUCKET or LEAKY_BUCKET: both are the same here."},
          "behavior": {"oneOf": [
            {"type": "null"},
            {"type": "integer", "minimum": 0, "maximum": \(Int64.max)},
            {"enum": ["BATCHING", "NO_BATCHING", "GLOBAL", "DURATION_IS_GREGORIAN", "RESET_REMAINING", "MULTI_REGION",
                      "DRAIN_OVER_LIMIT"]}]}}}
        """

    // MARK: Rules

    private static let tokens =
        "{\"type\": \"integer\", \"minimum\": 1, \"maximum\": \(RuleFile.maximumTokens)}"

    private static let ruleProperties: String = """
        "rate": \(reference("Rate")), "burst": \(tokens),
          "concurrency": {"description": "How many requests for a key may be in progress.", "type": "integer",
            "minimum": 1, "maximum": \(Concurrency.maximumSlots)},
          "lease": \(reference("Duration")),
          "weights": {"type": "object", "maxProperties": \(Concurrency.maximumWeights),
            "propertyNames": {"type": "string", "minLength": 1},
            "additionalProperties": {"type": "integer", "minimum": 1, "maximum": \(Concurrency.maximumWeight)}},
          "onLimit": {"default": "reject", "oneOf": [
            {"const": "reject"},
            {"type": "object", "additionalProperties": false, "required": ["delay"],
             "properties": {"delay": \(reference("Duration"))}}]},
          "onIsolation": {"enum": ["deny", "share", "allow"], "default": "deny"},
          "exact": {"type": "boolean", "default": false}, "shadow": {"type": "boolean", "default": false},
          "tries": \(reference("RuleName")),
          "reserveForCritical": {"type": "string", "pattern": "^[1-9]?[0-9]%$", "default": "0%"},
          "overrides": {"type": "object", "maxProperties": \(Rule.maximumOverrides),
            "propertyNames": \(reference("Key")),
            "additionalProperties": {"type": "object", "additionalProperties": false, "required": ["rate"],
                                     "properties": {"rate": \(reference("Rate")), "burst": \(tokens)}}},
          "version": {"description": "Ignored in requests."},
          "stale": {"description": "Whether the node cannot be sure of this. Ignored in requests."}
        """

    private static let ruleSchemas: String = """
        "RuleName": {"type": "string", "pattern": "^[a-z0-9._-]{1,\(Rule.maximumNameLength)}$"},
        "Duration": {"type": "string", "pattern": "^[0-9]{1,15}(ns|us|ms|s|m|h|d)$", "examples": ["500ms", "1s", "1h"]},
        "Rate": \(closed(required: ["tokens", "per"], "\"tokens\": \(tokens), \"per\": \(reference("Duration"))")),
        "Rule": \(limited(required: [], "\"name\": \(reference("RuleName")),\n  \(ruleProperties)")),
        "NamedRule": \(limited(
            required: ["name"], "\"name\": \(reference("RuleName")),\n  \(ruleProperties)")),
        "ShownRule": {"allOf": [\(reference("NamedRule")), {"required": ["version"]}]},
        "RuleFile": \(closed(
            required: ["rules"],
            """
            "rules": {"type": "array", "maxItems": \(RuleDirectory.maximumRules), "items": \(reference("NamedRule"))}
            """)),
        "Rules": \(open([("rules", list(of: reference("ShownRule")))], optional: [("stale", flag)])),
        "Applied": \(open([("applied", count), ("version", count)])),
        "Changed": \(open([("name", reference("RuleName")), ("version", count)])),
        "Deleted": \(open([("name", reference("RuleName")), ("deleted", "{\"const\": true}")])),
        "DeletedDomain": \(open([("name", string), ("deleted", "{\"const\": true}")])),
        "RolledBack": \(open([("rolledBackTo", count), ("version", count)])),
        "RuleOrNone": {"oneOf": [\(reference("NamedRule")), {"type": "null"}]},
        "Change": \(open([
            ("version", count), ("atMs", "{\"type\": \"integer\"}"), ("by", string), ("rule", reference("RuleName")),
            ("before", reference("RuleOrNone")), ("after", reference("RuleOrNone")),
        ])),
        "History": \(open([("changes", list(of: reference("Change")))], optional: [("stale", flag)]))
        """

    // MARK: Answers

    private static let decision = [
        ("allowed", flag), ("limit", count), ("remaining", count), ("retryAfterMs", count), ("resetAfterMs", count),
    ]

    private static let noRoom: String =
        "{\"type\": \"boolean\", \"description\": \"The key is new, and its limit has no room for more keys\"}"

    private static let details = [
        ("waitedMs", count), ("rule", string), ("id", string), ("shadow", flag), ("isolated", flag),
        ("noRoom", noRoom),
    ]

    private static let answerSchemas: String = """
        "Decision": \(open(decision, optional: details)),
        "DescriptorAnswers": \(open([
            ("overallCode", "{\"enum\": [\"OK\", \"OVER_LIMIT\"]}"), ("statuses", list(of: "{\"type\": \"object\"}")),
        ])),
        "Reservation": \(open(
            decision + [("id", "{\"type\": \"string\", \"pattern\": \"^[0-9a-f]{1,16}$\"}")], optional: details)),
        "QuotaExceeded": \(open(
            [
                ("type", "{\"const\": \"\(Problem.registered)quota-exceeded\"}"), ("title", string),
                ("status", "{\"const\": 429}"), ("violated-policies", list(of: string)),
            ] + decision, optional: details)),
        "Settled": \(open([("committed", count), ("returned", count)])),
        "Charge": \(open([
            ("charged", count), ("limit", count), ("remaining", count), ("debtMs", count), ("resetAfterMs", count),
        ])),
        "Slot": \(open([
            ("id", "{\"type\": \"string\", \"pattern\": \"^[0-9a-f]{32}$\"}"), ("slot", count), ("generation", count),
            ("leaseMs", count),
        ])),
        "GivenBack": \(open([("givenBack", "{\"const\": true}")])),
        "Problem": \(open(
            [("type", string), ("title", string), ("status", count), ("detail", string), ("remedy", string)],
            optional: [
                ("violated-policies", list(of: string)), ("near", list(of: string)), ("problems", list(of: string)),
                ("scope", string), ("code", count), ("message", string),
            ])),
        "RateLimitAnswers": \(open([("responses", list(of: reference("RateLimitAnswer")))])),
        "RateLimitAnswer": \(open([
            ("status", "{\"enum\": [\"UNDER_LIMIT\", \"OVER_LIMIT\"]}"), ("limit", string), ("remaining", string),
            ("reset_time", string), ("error", string), ("metadata", "{\"type\": \"object\"}"),
        ])),
        "NodeNumber": {"type": "integer", "minimum": 1, "maximum": \(UInt32.max)},
        "Cluster": \(open([
            ("node", count), ("leader", nodeOrNone), ("term", count), ("members", list(of: open([
                ("id", count), ("address", string), ("role", string), ("reachable", flag),
            ]))),
            ("ranges", list(of: open([("id", count), ("owner", nodeOrNone), ("epoch", count)]))),
            ("commitIndex", count), ("clusterTimeMs", "{\"type\": \"integer\"}"), ("incarnation", count),
            ("version", string), ("health", string),
        ])),
        "Members": \(open(
            [
                ("members", list(of: open(
                    [
                        ("id", count), ("address", string),
                        ("state", "{\"enum\": [\"voter\", \"joining\", \"expected\", \"leaving\"]}"),
                    ], optional: [("behind", count)]))), ("leader", nodeOrNone),
            ], optional: [("stale", flag)])),
        "Leader": \(open([("leader", count)])),
        "Keys": \(open([("keys", list(of: open([
            ("key", string), ("rule", string), ("tokens", count), ("limit", count), ("holders", count),
            ("admittedPerSecond", number), ("refusedPerSecond", number), ("range", count), ("owner", nodeOrNone),
        ])))])),
        "Status": \(open([("status", "{\"const\": \"ok\"}")])),
        "Ready": \(open([("ready", "{\"const\": true}")])),
        "Live": {"type": "object"},
        "Description": {"type": "object", "required": ["openapi", "paths"]},
        "Health": \(open([
            ("status", "{\"enum\": [\"healthy\", \"unhealthy\"]}"), ("message", string), ("peer_count", count),
        ]))
        """
}
