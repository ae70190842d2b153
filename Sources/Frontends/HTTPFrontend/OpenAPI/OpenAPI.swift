import HummingbirdCore
import LimiterCore
import NIOCore
import RuleFiles

/// The description of the HTTP interface at `/openapi.json` (OpenAPI 3.1).
///
/// A test compares its paths and methods with ``Route``. Another one lets schemathesis try all of it against a running
/// node.
enum OpenAPI {
    static let response = AdminRoutes.ok(ByteBuffer(string: text), type: "application/json")

    /// The whole description.
    static let text: String = """
        {
        "openapi": "3.1.0",
        "info": {
          "title": "Millrace",
          "version": "1",
          "description": "A distributed rate limiter that never admits more than the limit.",
          "license": {"name": "Apache 2.0", "identifier": "Apache-2.0"}
        },
        "servers": [{"url": "/"}],
        "security": [{}, {"token": []}],
        "tags": [
          {"name": "limits", "description": "Take tokens. Requires the scope decide."},
          {"name": "rules", "description": "See and change the rules. Requires the scope read or rules:PREFIX."},
          {"name": "cluster", "description": "See and change the cluster. Requires the scope read or admin."},
          {"name": "health", "description": "Whether the node works. Needs no access token."},
          {"name": "ratelimit", "description": "What envoyproxy/ratelimit answers over HTTP."},
          {"name": "gubernator", "description": "What gubernator's clients call."}
        ],
        "paths": {
        \(limits),
        \(rules),
        \(cluster),
        \(health)
        },
        "components": {
        "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
        \(responses),
        \(schemas)
        }
        }
        """

    /// The responses common to all authenticated paths, plus those specific to this path.
    private static func errors(_ others: String...) -> String {
        (["BadRequest", "Unauthorized", "Forbidden", "Unavailable"] + others).map { name in
            "\"\(statuses[name] ?? "default")\": {\"$ref\": \"#/components/responses/\(name)\"}"
        }.joined(separator: ", ")
    }

    private static let statuses = [
        "BadRequest": "400", "Unauthorized": "401", "Forbidden": "403", "NotFound": "404", "Conflict": "409",
        "TooLarge": "413", "UnknownType": "415", "Impossible": "422", "OverLimit": "429", "Unavailable": "503",
    ]

    /// A response with a JSON body.
    private static func ok(_ schema: String, _ description: String) -> String {
        """
        "200": {"description": "\(description)", "content": {"application/json": {"schema": \(reference(schema))}}}
        """
    }

    private static func reference(_ schema: String) -> String { "{\"$ref\": \"#/components/schemas/\(schema)\"}" }

    private static func body(_ schema: String, alsoYAML: Bool = false) -> String {
        let yaml = alsoYAML ? ", \"application/yaml\": {\"schema\": {\"type\": \"string\"}}" : ""
        return """
            "requestBody": {"required": true, "content": {"application/json": {"schema": \(reference(schema))}\(yaml)}}
            """
    }

    // MARK: Paths

    private static let limits: String = """
        "/v1/acquire": {
          "post": {
            "operationId": "acquire", "tags": ["limits"], "summary": "Takes tokens, if there are enough",
            \(body("Acquire")),
            "responses": {
              "200": {"$ref": "#/components/responses/Admitted"},
              \(errors("OverLimit", "NotFound", "TooLarge", "Impossible"))
            }
          }
        },
        "/v1/reserve": {
          "post": {
            "operationId": "reserve", "tags": ["limits"],
            "summary": "Holds tokens for work whose cost is known later",
            \(body("Reserve")),
            "responses": {
              "200": {
                "description": "The tokens are held.",
                "content": {"application/json": {"schema": \(reference("Reservation"))}},
                "links": {
                  "commit": {"operationId": "commit", "parameters": {"id": "$response.body#/id"}},
                  "cancel": {"operationId": "cancel", "parameters": {"id": "$response.body#/id"}}
                }
              },
              \(errors("OverLimit", "NotFound", "TooLarge", "Impossible"))
            }
          }
        },
        "/v1/reserve/{id}/commit": {
          "parameters": [\(reservation)],
          "post": {
            "operationId": "commit", "tags": ["limits"], "summary": "Ends a reservation, and says what was used",
            \(body("Commit")),
            "responses": {
              \(ok("Settled", "The reservation is over.")),
              \(errors("NotFound", "TooLarge", "Impossible"))
            }
          }
        },
        "/v1/reserve/{id}/cancel": {
          "parameters": [\(reservation)],
          "post": {
            "operationId": "cancel", "tags": ["limits"], "summary": "Cancels an unused reservation",
            "responses": {\(ok("Settled", "The reservation is over.")), \(errors("NotFound"))}
          }
        },
        "/v1/charge": {
          "post": {
            "operationId": "charge", "tags": ["limits"],
            "summary": "Charges a bucket for tokens that were used without asking",
            \(body("ChargeRequest")),
            "responses": {
              \(ok("Charge", "The bucket has paid, or is in debt.")),
              \(errors("OverLimit", "NotFound", "TooLarge", "Impossible"))
            }
          }
        },
        "/v1/slots": {
          "post": {
            "operationId": "takeSlot", "tags": ["limits"],
            "summary": "Takes a slot, which limits how many requests are in progress at a time",
            \(body("SlotRequest")),
            "responses": {
              "200": {
                "description": "The caller has the slot until leaseMs after it sent the request.",
                "content": {"application/json": {"schema": \(reference("Slot"))}},
                "links": {
                  "renew": {"operationId": "renewSlot", "parameters": {"id": "$response.body#/id"}},
                  "giveBack": {"operationId": "giveSlotBack", "parameters": {"id": "$response.body#/id"}}
                }
              },
              \(errors("OverLimit", "NotFound", "TooLarge"))
            }
          }
        },
        "/v1/slots/{id}": {
          "parameters": [\(reservation)],
          "put": {
            "operationId": "renewSlot", "tags": ["limits"], "summary": "Renews a slot's lease on any node",
            "responses": {\(ok("Slot", "The caller still has the slot.")), \(errors("NotFound"))}
          },
          "delete": {
            "operationId": "giveSlotBack", "tags": ["limits"], "summary": "Gives a slot back, at any node",
            "responses": {\(ok("GivenBack", "The slot is free for others.")), \(errors("NotFound"))}
          }
        },
        "/json": {
          "post": {
            "operationId": "shouldRateLimit", "tags": ["ratelimit"],
            "summary": "Asks as Envoy does, with the descriptors of a request",
            \(body("Descriptors")),
            "responses": {
              \(ok("DescriptorAnswers", "The request may pass.")),
              "429": {
                "description": "The request is over a limit. No tokens were taken.",
                "content": {"application/json": {"schema": \(reference("DescriptorAnswers"))}}
              },
              \(errors("TooLarge", "Impossible"))
            }
          }
        },
        "/v1/GetRateLimits": {
          "post": {
            "operationId": "getRateLimits", "tags": ["gubernator"],
            "summary": "Takes tokens of several buckets, whose limits are in the request",
            \(body("RateLimits")),
            "responses": {
              \(ok("RateLimitAnswers", "One answer for each request.")),
              \(errors("TooLarge"))
            }
          }
        }
        """

    private static let reservation: String = """
        {"name": "id", "in": "path", "required": true, "schema": {"type": "string", "minLength": 1}}
        """

    private static let rules: String = """
        "/v1/rules": {
          "get": {
            "operationId": "listRules", "tags": ["rules"], "summary": "All rules",
            "responses": {\(ok("Rules", "The rules, sorted by name.")), \(errors())}
          },
          "put": {
            "operationId": "applyRules", "tags": ["rules"], "summary": "Adds and replaces rules, all or none",
            \(body("RuleFile", alsoYAML: true)),
            "responses": {\(ok("Applied", "The change is committed.")), \(errors("TooLarge", "Impossible"))}
          },
          "post": {
            "operationId": "postRules", "tags": ["rules"], "summary": "The same as PUT",
            \(body("RuleFile", alsoYAML: true)),
            "responses": {
              \(ok("Applied", "The change is committed.")),
              \(errors("TooLarge", "UnknownType", "Impossible"))
            }
          }
        },
        "/v1/rules/{name}": {
          "parameters": [{"name": "name", "in": "path", "required": true, "schema": \(reference("RuleName"))}],
          "get": {
            "operationId": "getRule", "tags": ["rules"], "summary": "One rule",
            "responses": {\(ok("ShownRule", "The rule, with its version.")), \(errors("NotFound"))}
          },
          "put": {
            "operationId": "putRule", "tags": ["rules"], "summary": "Adds or replaces a rule",
            \(body("Rule")),
            "responses": {\(ok("Changed", "The change is committed.")), \(errors("TooLarge", "Impossible"))}
          },
          "delete": {
            "operationId": "deleteRule", "tags": ["rules"], "summary": "Deletes a rule",
            "responses": {
              \(ok("Deleted", "The change is committed.")),
              \(errors("NotFound", "Conflict", "Impossible"))
            }
          }
        },
        "/v1/domains/{name}": {
          "parameters": [{"name": "name", "in": "path", "required": true,
                          "schema": {"type": "string", "minLength": 1}}],
          "delete": {
            "operationId": "deleteDomain", "tags": ["rules"],
            "summary": "Deletes a domain of Envoy's rate limit service, with its rules",
            "responses": {
              \(ok("DeletedDomain", "The change is committed.")),
              \(errors("NotFound", "Conflict", "Impossible"))
            }
          }
        },
        "/v1/history": {
          "get": {
            "operationId": "history", "tags": ["rules"], "summary": "Who changed which rule and when, newest first",
            "parameters": [\(onlyRule), \(top)],
            "responses": {\(ok("History", "The changes.")), \(errors())}
          }
        },
        "/v1/rollback": {
          "put": {
            "operationId": "rollBack", "tags": ["rules"], "summary": "Rolls rules back to an earlier version",
            "parameters": [
              {"name": "version", "in": "query", "required": true, "description": "A version from the history.",
               "schema": {"type": "integer", "minimum": 0}},
              {"name": "prefix", "in": "query", "description": "Only rules whose names begin with this.",
               "schema": {"type": "string", "pattern": "^[a-z0-9._-]{0,\(Rule.maximumNameLength)}$"}}
            ],
            "responses": {\(ok("RolledBack", "The change is committed.")), \(errors("Impossible"))}
          }
        }
        """

    private static let onlyRule: String = """
        {"name": "rule", "in": "query", "description": "Only this rule.", "schema": {"type": "string"}}
        """

    private static let top: String = """
        {"name": "top", "in": "query", "description": "The maximum number of entries.",
         "schema": {"type": "integer", "minimum": 1, "maximum": \(AdminRoutes.maximumKeys),
                    "default": \(AdminRoutes.defaultKeyCount)}}
        """

    private static let cluster: String = """
        "/v1/cluster": {
          "get": {
            "operationId": "cluster", "tags": ["cluster"], "summary": "The cluster as this node sees it",
            "responses": {\(ok("Cluster", "Members, leader, and the owners of the key ranges.")), \(errors())}
          }
        },
        "/v1/keys": {
          "get": {
            "operationId": "keys", "tags": ["cluster"], "summary": "The busiest keys at this node",
            "parameters": [\(onlyRule), \(top)],
            "responses": {\(ok("Keys", "The keys, busiest first.")), \(errors("NotFound"))}
          }
        },
        "/v1/events": {
          "get": {
            "operationId": "events", "tags": ["cluster"], "summary": "The whole cluster as it changes",
            "description": "An open-ended stream. With a rule and a key, there are also events about that key.",
            "parameters": [
              {"name": "rule", "in": "query", "description": "The rule of a key to follow.",
               "schema": {"type": "string"}},
              {"name": "key", "in": "query", "description": "The key to follow.", "schema": {"type": "string"}}
            ],
            "responses": {
              "200": {
                "description": "Server-sent events named cluster, traffic, key and unknown, each with a JSON object.",
                "content": {"text/event-stream": {"schema": {"type": "string"}}}
              },
              \(errors())
            }
          }
        },
        "/v1/members": {
          "get": {
            "operationId": "members", "tags": ["cluster"], "summary": "Who belongs to the cluster",
            "responses": {\(ok("Members", "The members, and what each does.")), \(errors())}
          }
        },
        "/v1/members/{id}": {
          "parameters": [{"name": "id", "in": "path", "required": true, "schema": \(reference("NodeNumber"))}],
          "put": {
            "operationId": "addMember", "tags": ["cluster"], "summary": "Adds a node, perhaps in the place of others",
            "parameters": [
              {"name": "address", "in": "query", "required": true, "schema": {"type": "string"},
               "description": "HOST:PORT, where the other nodes reach it."},
              {"name": "also", "in": "query", "description": "Nodes that join with it, each as NUMBER=HOST:PORT.",
               "schema": {"type": "array", "items": {"type": "string"}}},
              {"name": "replaces", "in": "query", "description": "The nodes that it replaces.",
               "schema": {"type": "array", "items": \(reference("NodeNumber"))}}
            ],
            "responses": {\(ok("Members", "The change is committed.")), \(errors("Impossible"))}
          },
          "delete": {
            "operationId": "removeMember", "tags": ["cluster"], "summary": "Removes a node, perhaps with others",
            "parameters": [
              {"name": "also", "in": "query", "description": "Nodes that leave with it.",
               "schema": {"type": "array", "items": \(reference("NodeNumber"))}}
            ],
            "responses": {\(ok("Members", "The change is committed.")), \(errors("Impossible"))}
          }
        },
        "/v1/leader": {
          "put": {
            "operationId": "transferLeadership", "tags": ["cluster"], "summary": "Makes another node lead",
            "parameters": [
              {"name": "node", "in": "query", "description": "The new leader; the best one if it is missing.",
               "schema": \(reference("NodeNumber"))}
            ],
            "responses": {\(ok("Leader", "The new leader.")), \(errors("Impossible"))}
          }
        },
        "/v1/backup": {
          "get": {
            "operationId": "backup", "tags": ["cluster"], "summary": "The rules and what was spent",
            "responses": {
              "200": {"description": "A file for 'millrace restore'.",
                      "content": {"application/octet-stream": {"schema": {"type": "string", "format": "binary"}}}},
              \(errors("Impossible"))
            }
          }
        },
        "/v1/record": {
          "get": {
            "operationId": "record", "tags": ["cluster"], "summary": "All requests of the cluster, for 'millrace record'",
            "parameters": [
              {"name": "part", "in": "query", "description": "The part of the keys that is recorded.",
               "schema": {"type": "number", "exclusiveMinimum": 0, "maximum": 1, "default": 1}}],
            "responses": {
              "200": {"description": "Batches without end.",
                      "content": {"application/octet-stream": {"schema": {"type": "string", "format": "binary"}}}},
              \(errors())
            }
          }
        },
        "/metrics": {
          "get": {
            "operationId": "metrics", "tags": ["cluster"], "summary": "Metrics in Prometheus' text format",
            "responses": {
              "200": {"description": "The metrics.", "content": {"text/plain": {"schema": {"type": "string"}}}},
              \(errors())
            }
          }
        }
        """

    private static let health: String = """
        "/healthz": {
          "get": {
            "operationId": "healthz", "tags": ["health"], "summary": "Whether the process runs", "security": [],
            "responses": {\(ok("Status", "It does."))}
          }
        },
        "/readyz": {
          "get": {
            "operationId": "readyz", "tags": ["health"], "summary": "Whether the node can decide", "security": [],
            "responses": {\(ok("Ready", "It can.")), "503": {"$ref": "#/components/responses/Unavailable"}}
          }
        },
        "/": {
          "get": {
            "operationId": "page", "tags": ["health"], "summary": "A page that shows the cluster", "security": [],
            "responses": {
              "200": {"description": "The page.", "content": {"text/html": {"schema": {"type": "string"}}}}
            }
          }
        },
        "/openapi.json": {
          "get": {
            "operationId": "description", "tags": ["health"], "summary": "This description", "security": [],
            "responses": {\(ok("Description", "An OpenAPI document."))}
          }
        },
        "/healthcheck": {
          "get": {
            "operationId": "rateLimitHealth", "tags": ["ratelimit"], "summary": "Whether the node can decide",
            "security": [],
            "responses": {\(ok("Ready", "It can.")), "503": {"$ref": "#/components/responses/Unavailable"}}
          }
        },
        "/v1/HealthCheck": {
          "get": {
            "operationId": "healthCheck", "tags": ["gubernator"], "summary": "Whether the node can decide",
            "security": [],
            "responses": {\(ok("Health", "The answer, in the field status."))}
          }
        },
        "/v1/LiveCheck": {
          "get": {
            "operationId": "liveCheck", "tags": ["gubernator"], "summary": "Whether the process runs", "security": [],
            "responses": {\(ok("Live", "It does."))}
          }
        }
        """

    // MARK: Responses

    private static let responses: String = """
        "responses": {
          "Admitted": {
            "description": "The tokens are taken.",
            "headers": \(limitHeaders),
            "content": {"application/json": {"schema": \(reference("Decision"))}}
          },
          "OverLimit": {
            "description": "There are not enough tokens now. None were taken.",
            "headers": \(limitHeaders),
            "content": {
              "application/json": {"schema": \(reference("Decision"))},
              "application/problem+json": {"schema": \(reference("QuotaExceeded"))}
            }
          },
          \(problem("BadRequest", "The request is malformed.")),
          \(problem("Unauthorized", "The access token is missing, or the node does not know it.")),
          \(problem("Forbidden", "The access token does not allow this, or the request comes from another site's web page.")),
          \(problem("NotFound", "There is no such rule or reservation.")),
          \(problem("Conflict", "Somebody else changed it meanwhile. Try again.")),
          \(problem("TooLarge", "The body is too large.")),
          \(problem("UnknownType", "The body's content type is missing or unknown.")),
          \(problem("Impossible", "The request can never succeed. The answer says why.")),
          \(problem("Unavailable", "The node cannot do this now. Try again after Retry-After, or at another node."))
        }
        """

    private static func problem(_ name: String, _ description: String) -> String {
        """
        "\(name)": {
            "description": "\(description)",
            "content": {"application/problem+json": {"schema": \(reference("Problem"))}}
          }
        """
    }

    private static let limitHeaders: String = """
        {
              "RateLimit-Policy": {"description": "The burst and the seconds in which it fills.",
                                   "schema": {"type": "string"}},
              "RateLimit": {"description": "The tokens left, and the seconds until there are more.",
                            "schema": {"type": "string"}}
            }
        """
}
