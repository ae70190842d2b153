// DO NOT EDIT: Protos/generate makes this file.
// swift-format-ignore-file

public import SwiftProtobuf

/// The definitions of all messages and services, for reflection.
public enum FileDescriptors {
    public static let all: Google_Protobuf_FileDescriptorSet = {
        do { return try Google_Protobuf_FileDescriptorSet(textFormatString: text) } catch {
            preconditionFailure("the generated definitions cannot be read: \(error)")
        }
    }()

    private static let text = #"""
        file {
          name: "gubernator.proto"
          package: "pb.gubernator"
          message_type {
            name: "GetRateLimitsReq"
            field {
              name: "requests"
              number: 1
              label: LABEL_REPEATED
              type: TYPE_MESSAGE
              type_name: ".pb.gubernator.RateLimitReq"
              json_name: "requests"
            }
          }
          message_type {
            name: "GetRateLimitsResp"
            field {
              name: "responses"
              number: 1
              label: LABEL_REPEATED
              type: TYPE_MESSAGE
              type_name: ".pb.gubernator.RateLimitResp"
              json_name: "responses"
            }
          }
          message_type {
            name: "RateLimitReq"
            field {
              name: "name"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "name"
            }
            field {
              name: "unique_key"
              number: 2
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "uniqueKey"
            }
            field {
              name: "hits"
              number: 3
              label: LABEL_OPTIONAL
              type: TYPE_INT64
              json_name: "hits"
            }
            field {
              name: "limit"
              number: 4
              label: LABEL_OPTIONAL
              type: TYPE_INT64
              json_name: "limit"
            }
            field {
              name: "duration"
              number: 5
              label: LABEL_OPTIONAL
              type: TYPE_INT64
              json_name: "duration"
            }
            field {
              name: "algorithm"
              number: 6
              label: LABEL_OPTIONAL
              type: TYPE_ENUM
              type_name: ".pb.gubernator.Algorithm"
              json_name: "algorithm"
            }
            field {
              name: "behavior"
              number: 7
              label: LABEL_OPTIONAL
              type: TYPE_ENUM
              type_name: ".pb.gubernator.Behavior"
              json_name: "behavior"
            }
            field {
              name: "burst"
              number: 8
              label: LABEL_OPTIONAL
              type: TYPE_INT64
              json_name: "burst"
            }
            field {
              name: "metadata"
              number: 9
              label: LABEL_REPEATED
              type: TYPE_MESSAGE
              type_name: ".pb.gubernator.RateLimitReq.MetadataEntry"
              json_name: "metadata"
            }
            field {
              name: "created_at"
              number: 10
              label: LABEL_OPTIONAL
              type: TYPE_INT64
              oneof_index: 0
              json_name: "createdAt"
              proto3_optional: true
            }
            nested_type {
              name: "MetadataEntry"
              field {
                name: "key"
                number: 1
                label: LABEL_OPTIONAL
                type: TYPE_STRING
                json_name: "key"
              }
              field {
                name: "value"
                number: 2
                label: LABEL_OPTIONAL
                type: TYPE_STRING
                json_name: "value"
              }
              options {
                map_entry: true
              }
            }
            oneof_decl {
              name: "_created_at"
            }
          }
          message_type {
            name: "RateLimitResp"
            field {
              name: "status"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_ENUM
              type_name: ".pb.gubernator.Status"
              json_name: "status"
            }
            field {
              name: "limit"
              number: 2
              label: LABEL_OPTIONAL
              type: TYPE_INT64
              json_name: "limit"
            }
            field {
              name: "remaining"
              number: 3
              label: LABEL_OPTIONAL
              type: TYPE_INT64
              json_name: "remaining"
            }
            field {
              name: "reset_time"
              number: 4
              label: LABEL_OPTIONAL
              type: TYPE_INT64
              json_name: "resetTime"
            }
            field {
              name: "error"
              number: 5
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "error"
            }
            field {
              name: "metadata"
              number: 6
              label: LABEL_REPEATED
              type: TYPE_MESSAGE
              type_name: ".pb.gubernator.RateLimitResp.MetadataEntry"
              json_name: "metadata"
            }
            nested_type {
              name: "MetadataEntry"
              field {
                name: "key"
                number: 1
                label: LABEL_OPTIONAL
                type: TYPE_STRING
                json_name: "key"
              }
              field {
                name: "value"
                number: 2
                label: LABEL_OPTIONAL
                type: TYPE_STRING
                json_name: "value"
              }
              options {
                map_entry: true
              }
            }
          }
          message_type {
            name: "HealthCheckReq"
          }
          message_type {
            name: "HealthCheckResp"
            field {
              name: "status"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "status"
            }
            field {
              name: "message"
              number: 2
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "message"
            }
            field {
              name: "peer_count"
              number: 3
              label: LABEL_OPTIONAL
              type: TYPE_INT32
              json_name: "peerCount"
            }
          }
          message_type {
            name: "LiveCheckReq"
          }
          message_type {
            name: "LiveCheckResp"
          }
          enum_type {
            name: "Algorithm"
            value {
              name: "TOKEN_BUCKET"
              number: 0
            }
            value {
              name: "LEAKY_BUCKET"
              number: 1
            }
          }
          enum_type {
            name: "Behavior"
            value {
              name: "BATCHING"
              number: 0
            }
            value {
              name: "NO_BATCHING"
              number: 1
            }
            value {
              name: "GLOBAL"
              number: 2
            }
            value {
              name: "DURATION_IS_GREGORIAN"
              number: 4
            }
            value {
              name: "RESET_REMAINING"
              number: 8
            }
            value {
              name: "MULTI_REGION"
              number: 16
            }
            value {
              name: "DRAIN_OVER_LIMIT"
              number: 32
            }
          }
          enum_type {
            name: "Status"
            value {
              name: "UNDER_LIMIT"
              number: 0
            }
            value {
              name: "OVER_LIMIT"
              number: 1
            }
          }
          service {
            name: "V1"
            method {
              name: "GetRateLimits"
              input_type: ".pb.gubernator.GetRateLimitsReq"
              output_type: ".pb.gubernator.GetRateLimitsResp"
            }
            method {
              name: "HealthCheck"
              input_type: ".pb.gubernator.HealthCheckReq"
              output_type: ".pb.gubernator.HealthCheckResp"
            }
            method {
              name: "LiveCheck"
              input_type: ".pb.gubernator.LiveCheckReq"
              output_type: ".pb.gubernator.LiveCheckResp"
            }
          }
          options {
            swift_prefix: "Gubernator"
          }
          syntax: "proto3"
        }
        file {
          name: "health.proto"
          package: "grpc.health.v1"
          message_type {
            name: "HealthCheckRequest"
            field {
              name: "service"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "service"
            }
          }
          message_type {
            name: "HealthCheckResponse"
            field {
              name: "status"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_ENUM
              type_name: ".grpc.health.v1.HealthCheckResponse.ServingStatus"
              json_name: "status"
            }
            enum_type {
              name: "ServingStatus"
              value {
                name: "UNKNOWN"
                number: 0
              }
              value {
                name: "SERVING"
                number: 1
              }
              value {
                name: "NOT_SERVING"
                number: 2
              }
              value {
                name: "SERVICE_UNKNOWN"
                number: 3
              }
            }
          }
          service {
            name: "Health"
            method {
              name: "Check"
              input_type: ".grpc.health.v1.HealthCheckRequest"
              output_type: ".grpc.health.v1.HealthCheckResponse"
            }
            method {
              name: "Watch"
              input_type: ".grpc.health.v1.HealthCheckRequest"
              output_type: ".grpc.health.v1.HealthCheckResponse"
              server_streaming: true
            }
          }
          options {
            swift_prefix: ""
          }
          syntax: "proto3"
        }
        file {
          name: "google/protobuf/wrappers.proto"
          package: "google.protobuf"
          message_type {
            name: "DoubleValue"
            field {
              name: "value"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_DOUBLE
              json_name: "value"
            }
          }
          message_type {
            name: "FloatValue"
            field {
              name: "value"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_FLOAT
              json_name: "value"
            }
          }
          message_type {
            name: "Int64Value"
            field {
              name: "value"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_INT64
              json_name: "value"
            }
          }
          message_type {
            name: "UInt64Value"
            field {
              name: "value"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_UINT64
              json_name: "value"
            }
          }
          message_type {
            name: "Int32Value"
            field {
              name: "value"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_INT32
              json_name: "value"
            }
          }
          message_type {
            name: "UInt32Value"
            field {
              name: "value"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_UINT32
              json_name: "value"
            }
          }
          message_type {
            name: "BoolValue"
            field {
              name: "value"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_BOOL
              json_name: "value"
            }
          }
          message_type {
            name: "StringValue"
            field {
              name: "value"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "value"
            }
          }
          message_type {
            name: "BytesValue"
            field {
              name: "value"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_BYTES
              json_name: "value"
            }
          }
          options {
            java_package: "com.google.protobuf"
            java_outer_classname: "WrappersProto"
            java_multiple_files: true
            go_package: "google.golang.org/protobuf/types/known/wrapperspb"
            cc_enable_arenas: true
            objc_class_prefix: "GPB"
            csharp_namespace: "Google.Protobuf.WellKnownTypes"
          }
          syntax: "proto3"
        }
        file {
          name: "ratelimit_unit.proto"
          package: "envoy.type.v3"
          enum_type {
            name: "RateLimitUnit"
            value {
              name: "UNKNOWN"
              number: 0
            }
            value {
              name: "SECOND"
              number: 1
            }
            value {
              name: "MINUTE"
              number: 2
            }
            value {
              name: "HOUR"
              number: 3
            }
            value {
              name: "DAY"
              number: 4
            }
            value {
              name: "MONTH"
              number: 5
            }
            value {
              name: "YEAR"
              number: 6
            }
          }
          options {
            swift_prefix: ""
          }
          syntax: "proto3"
        }
        file {
          name: "ratelimit_descriptor.proto"
          package: "envoy.extensions.common.ratelimit.v3"
          dependency: "google/protobuf/wrappers.proto"
          dependency: "ratelimit_unit.proto"
          message_type {
            name: "RateLimitDescriptor"
            field {
              name: "entries"
              number: 1
              label: LABEL_REPEATED
              type: TYPE_MESSAGE
              type_name: ".envoy.extensions.common.ratelimit.v3.RateLimitDescriptor.Entry"
              json_name: "entries"
            }
            field {
              name: "limit"
              number: 2
              label: LABEL_OPTIONAL
              type: TYPE_MESSAGE
              type_name: ".envoy.extensions.common.ratelimit.v3.RateLimitDescriptor.RateLimitOverride"
              json_name: "limit"
            }
            field {
              name: "hits_addend"
              number: 3
              label: LABEL_OPTIONAL
              type: TYPE_MESSAGE
              type_name: ".google.protobuf.UInt64Value"
              json_name: "hitsAddend"
            }
            field {
              name: "is_negative_hits"
              number: 4
              label: LABEL_OPTIONAL
              type: TYPE_BOOL
              json_name: "isNegativeHits"
            }
            nested_type {
              name: "Entry"
              field {
                name: "key"
                number: 1
                label: LABEL_OPTIONAL
                type: TYPE_STRING
                json_name: "key"
              }
              field {
                name: "value"
                number: 2
                label: LABEL_OPTIONAL
                type: TYPE_STRING
                json_name: "value"
              }
            }
            nested_type {
              name: "RateLimitOverride"
              field {
                name: "requests_per_unit"
                number: 1
                label: LABEL_OPTIONAL
                type: TYPE_UINT32
                json_name: "requestsPerUnit"
              }
              field {
                name: "unit"
                number: 2
                label: LABEL_OPTIONAL
                type: TYPE_ENUM
                type_name: ".envoy.type.v3.RateLimitUnit"
                json_name: "unit"
              }
            }
          }
          options {
            swift_prefix: ""
          }
          syntax: "proto3"
        }
        file {
          name: "google/protobuf/duration.proto"
          package: "google.protobuf"
          message_type {
            name: "Duration"
            field {
              name: "seconds"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_INT64
              json_name: "seconds"
            }
            field {
              name: "nanos"
              number: 2
              label: LABEL_OPTIONAL
              type: TYPE_INT32
              json_name: "nanos"
            }
          }
          options {
            java_package: "com.google.protobuf"
            java_outer_classname: "DurationProto"
            java_multiple_files: true
            go_package: "google.golang.org/protobuf/types/known/durationpb"
            cc_enable_arenas: true
            objc_class_prefix: "GPB"
            csharp_namespace: "Google.Protobuf.WellKnownTypes"
          }
          syntax: "proto3"
        }
        file {
          name: "ratelimit_strategy.proto"
          package: "envoy.type.v3"
          dependency: "google/protobuf/duration.proto"
          dependency: "google/protobuf/wrappers.proto"
          message_type {
            name: "RateLimitStrategy"
            field {
              name: "blanket_rule"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_ENUM
              type_name: ".envoy.type.v3.RateLimitStrategy.BlanketRule"
              oneof_index: 0
              json_name: "blanketRule"
            }
            field {
              name: "token_bucket"
              number: 3
              label: LABEL_OPTIONAL
              type: TYPE_MESSAGE
              type_name: ".envoy.type.v3.TokenBucket"
              oneof_index: 0
              json_name: "tokenBucket"
            }
            enum_type {
              name: "BlanketRule"
              value {
                name: "ALLOW_ALL"
                number: 0
              }
              value {
                name: "DENY_ALL"
                number: 1
              }
            }
            oneof_decl {
              name: "strategy"
            }
          }
          message_type {
            name: "TokenBucket"
            field {
              name: "max_tokens"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_UINT32
              json_name: "maxTokens"
            }
            field {
              name: "tokens_per_fill"
              number: 2
              label: LABEL_OPTIONAL
              type: TYPE_MESSAGE
              type_name: ".google.protobuf.UInt32Value"
              json_name: "tokensPerFill"
            }
            field {
              name: "fill_interval"
              number: 3
              label: LABEL_OPTIONAL
              type: TYPE_MESSAGE
              type_name: ".google.protobuf.Duration"
              json_name: "fillInterval"
            }
          }
          options {
            swift_prefix: ""
          }
          syntax: "proto3"
        }
        file {
          name: "ratelimit_quota.proto"
          package: "envoy.service.rate_limit_quota.v3"
          dependency: "google/protobuf/duration.proto"
          dependency: "ratelimit_strategy.proto"
          message_type {
            name: "RateLimitQuotaUsageReports"
            field {
              name: "domain"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "domain"
            }
            field {
              name: "bucket_quota_usages"
              number: 2
              label: LABEL_REPEATED
              type: TYPE_MESSAGE
              type_name: ".envoy.service.rate_limit_quota.v3.RateLimitQuotaUsageReports.BucketQuotaUsage"
              json_name: "bucketQuotaUsages"
            }
            nested_type {
              name: "BucketQuotaUsage"
              field {
                name: "bucket_id"
                number: 1
                label: LABEL_OPTIONAL
                type: TYPE_MESSAGE
                type_name: ".envoy.service.rate_limit_quota.v3.BucketId"
                json_name: "bucketId"
              }
              field {
                name: "time_elapsed"
                number: 2
                label: LABEL_OPTIONAL
                type: TYPE_MESSAGE
                type_name: ".google.protobuf.Duration"
                json_name: "timeElapsed"
              }
              field {
                name: "num_requests_allowed"
                number: 3
                label: LABEL_OPTIONAL
                type: TYPE_UINT64
                json_name: "numRequestsAllowed"
              }
              field {
                name: "num_requests_denied"
                number: 4
                label: LABEL_OPTIONAL
                type: TYPE_UINT64
                json_name: "numRequestsDenied"
              }
            }
          }
          message_type {
            name: "RateLimitQuotaResponse"
            field {
              name: "bucket_action"
              number: 1
              label: LABEL_REPEATED
              type: TYPE_MESSAGE
              type_name: ".envoy.service.rate_limit_quota.v3.RateLimitQuotaResponse.BucketAction"
              json_name: "bucketAction"
            }
            nested_type {
              name: "BucketAction"
              field {
                name: "bucket_id"
                number: 1
                label: LABEL_OPTIONAL
                type: TYPE_MESSAGE
                type_name: ".envoy.service.rate_limit_quota.v3.BucketId"
                json_name: "bucketId"
              }
              field {
                name: "quota_assignment_action"
                number: 2
                label: LABEL_OPTIONAL
                type: TYPE_MESSAGE
                type_name: ".envoy.service.rate_limit_quota.v3.RateLimitQuotaResponse.BucketAction.QuotaAssignmentAction"
                oneof_index: 0
                json_name: "quotaAssignmentAction"
              }
              field {
                name: "abandon_action"
                number: 3
                label: LABEL_OPTIONAL
                type: TYPE_MESSAGE
                type_name: ".envoy.service.rate_limit_quota.v3.RateLimitQuotaResponse.BucketAction.AbandonAction"
                oneof_index: 0
                json_name: "abandonAction"
              }
              nested_type {
                name: "QuotaAssignmentAction"
                field {
                  name: "assignment_time_to_live"
                  number: 2
                  label: LABEL_OPTIONAL
                  type: TYPE_MESSAGE
                  type_name: ".google.protobuf.Duration"
                  json_name: "assignmentTimeToLive"
                }
                field {
                  name: "rate_limit_strategy"
                  number: 3
                  label: LABEL_OPTIONAL
                  type: TYPE_MESSAGE
                  type_name: ".envoy.type.v3.RateLimitStrategy"
                  json_name: "rateLimitStrategy"
                }
              }
              nested_type {
                name: "AbandonAction"
              }
              oneof_decl {
                name: "bucket_action"
              }
            }
          }
          message_type {
            name: "BucketId"
            field {
              name: "bucket"
              number: 1
              label: LABEL_REPEATED
              type: TYPE_MESSAGE
              type_name: ".envoy.service.rate_limit_quota.v3.BucketId.BucketEntry"
              json_name: "bucket"
            }
            nested_type {
              name: "BucketEntry"
              field {
                name: "key"
                number: 1
                label: LABEL_OPTIONAL
                type: TYPE_STRING
                json_name: "key"
              }
              field {
                name: "value"
                number: 2
                label: LABEL_OPTIONAL
                type: TYPE_STRING
                json_name: "value"
              }
              options {
                map_entry: true
              }
            }
          }
          service {
            name: "RateLimitQuotaService"
            method {
              name: "StreamRateLimitQuotas"
              input_type: ".envoy.service.rate_limit_quota.v3.RateLimitQuotaUsageReports"
              output_type: ".envoy.service.rate_limit_quota.v3.RateLimitQuotaResponse"
              client_streaming: true
              server_streaming: true
            }
          }
          options {
            swift_prefix: ""
          }
          syntax: "proto3"
        }
        file {
          name: "ratelimit_service.proto"
          package: "envoy.service.ratelimit.v3"
          dependency: "google/protobuf/duration.proto"
          dependency: "ratelimit_descriptor.proto"
          message_type {
            name: "RateLimitRequest"
            field {
              name: "domain"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "domain"
            }
            field {
              name: "descriptors"
              number: 2
              label: LABEL_REPEATED
              type: TYPE_MESSAGE
              type_name: ".envoy.extensions.common.ratelimit.v3.RateLimitDescriptor"
              json_name: "descriptors"
            }
            field {
              name: "hits_addend"
              number: 3
              label: LABEL_OPTIONAL
              type: TYPE_UINT32
              json_name: "hitsAddend"
            }
          }
          message_type {
            name: "RateLimitResponse"
            field {
              name: "overall_code"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_ENUM
              type_name: ".envoy.service.ratelimit.v3.RateLimitResponse.Code"
              json_name: "overallCode"
            }
            field {
              name: "statuses"
              number: 2
              label: LABEL_REPEATED
              type: TYPE_MESSAGE
              type_name: ".envoy.service.ratelimit.v3.RateLimitResponse.DescriptorStatus"
              json_name: "statuses"
            }
            nested_type {
              name: "RateLimit"
              field {
                name: "requests_per_unit"
                number: 1
                label: LABEL_OPTIONAL
                type: TYPE_UINT32
                json_name: "requestsPerUnit"
              }
              field {
                name: "unit"
                number: 2
                label: LABEL_OPTIONAL
                type: TYPE_ENUM
                type_name: ".envoy.service.ratelimit.v3.RateLimitResponse.RateLimit.Unit"
                json_name: "unit"
              }
              field {
                name: "name"
                number: 3
                label: LABEL_OPTIONAL
                type: TYPE_STRING
                json_name: "name"
              }
              enum_type {
                name: "Unit"
                value {
                  name: "UNKNOWN"
                  number: 0
                }
                value {
                  name: "SECOND"
                  number: 1
                }
                value {
                  name: "MINUTE"
                  number: 2
                }
                value {
                  name: "HOUR"
                  number: 3
                }
                value {
                  name: "DAY"
                  number: 4
                }
                value {
                  name: "MONTH"
                  number: 5
                }
                value {
                  name: "YEAR"
                  number: 6
                }
                value {
                  name: "WEEK"
                  number: 7
                }
              }
            }
            nested_type {
              name: "DescriptorStatus"
              field {
                name: "code"
                number: 1
                label: LABEL_OPTIONAL
                type: TYPE_ENUM
                type_name: ".envoy.service.ratelimit.v3.RateLimitResponse.Code"
                json_name: "code"
              }
              field {
                name: "current_limit"
                number: 2
                label: LABEL_OPTIONAL
                type: TYPE_MESSAGE
                type_name: ".envoy.service.ratelimit.v3.RateLimitResponse.RateLimit"
                json_name: "currentLimit"
              }
              field {
                name: "limit_remaining"
                number: 3
                label: LABEL_OPTIONAL
                type: TYPE_UINT32
                json_name: "limitRemaining"
              }
              field {
                name: "duration_until_reset"
                number: 4
                label: LABEL_OPTIONAL
                type: TYPE_MESSAGE
                type_name: ".google.protobuf.Duration"
                json_name: "durationUntilReset"
              }
            }
            enum_type {
              name: "Code"
              value {
                name: "UNKNOWN"
                number: 0
              }
              value {
                name: "OK"
                number: 1
              }
              value {
                name: "OVER_LIMIT"
                number: 2
              }
            }
          }
          service {
            name: "RateLimitService"
            method {
              name: "ShouldRateLimit"
              input_type: ".envoy.service.ratelimit.v3.RateLimitRequest"
              output_type: ".envoy.service.ratelimit.v3.RateLimitResponse"
            }
          }
          options {
            swift_prefix: ""
          }
          syntax: "proto3"
        }
        file {
          name: "reflection.proto"
          package: "grpc.reflection.v1"
          message_type {
            name: "ServerReflectionRequest"
            field {
              name: "host"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "host"
            }
            field {
              name: "file_by_filename"
              number: 3
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              oneof_index: 0
              json_name: "fileByFilename"
            }
            field {
              name: "file_containing_symbol"
              number: 4
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              oneof_index: 0
              json_name: "fileContainingSymbol"
            }
            field {
              name: "file_containing_extension"
              number: 5
              label: LABEL_OPTIONAL
              type: TYPE_MESSAGE
              type_name: ".grpc.reflection.v1.ExtensionRequest"
              oneof_index: 0
              json_name: "fileContainingExtension"
            }
            field {
              name: "all_extension_numbers_of_type"
              number: 6
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              oneof_index: 0
              json_name: "allExtensionNumbersOfType"
            }
            field {
              name: "list_services"
              number: 7
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              oneof_index: 0
              json_name: "listServices"
            }
            oneof_decl {
              name: "message_request"
            }
          }
          message_type {
            name: "ExtensionRequest"
            field {
              name: "containing_type"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "containingType"
            }
            field {
              name: "extension_number"
              number: 2
              label: LABEL_OPTIONAL
              type: TYPE_INT32
              json_name: "extensionNumber"
            }
          }
          message_type {
            name: "ServerReflectionResponse"
            field {
              name: "valid_host"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "validHost"
            }
            field {
              name: "original_request"
              number: 2
              label: LABEL_OPTIONAL
              type: TYPE_MESSAGE
              type_name: ".grpc.reflection.v1.ServerReflectionRequest"
              json_name: "originalRequest"
            }
            field {
              name: "file_descriptor_response"
              number: 4
              label: LABEL_OPTIONAL
              type: TYPE_MESSAGE
              type_name: ".grpc.reflection.v1.FileDescriptorResponse"
              oneof_index: 0
              json_name: "fileDescriptorResponse"
            }
            field {
              name: "list_services_response"
              number: 6
              label: LABEL_OPTIONAL
              type: TYPE_MESSAGE
              type_name: ".grpc.reflection.v1.ListServiceResponse"
              oneof_index: 0
              json_name: "listServicesResponse"
            }
            field {
              name: "error_response"
              number: 7
              label: LABEL_OPTIONAL
              type: TYPE_MESSAGE
              type_name: ".grpc.reflection.v1.ErrorResponse"
              oneof_index: 0
              json_name: "errorResponse"
            }
            oneof_decl {
              name: "message_response"
            }
          }
          message_type {
            name: "FileDescriptorResponse"
            field {
              name: "file_descriptor_proto"
              number: 1
              label: LABEL_REPEATED
              type: TYPE_BYTES
              json_name: "fileDescriptorProto"
            }
          }
          message_type {
            name: "ListServiceResponse"
            field {
              name: "service"
              number: 1
              label: LABEL_REPEATED
              type: TYPE_MESSAGE
              type_name: ".grpc.reflection.v1.ServiceResponse"
              json_name: "service"
            }
          }
          message_type {
            name: "ServiceResponse"
            field {
              name: "name"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "name"
            }
          }
          message_type {
            name: "ErrorResponse"
            field {
              name: "error_code"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_INT32
              json_name: "errorCode"
            }
            field {
              name: "error_message"
              number: 2
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "errorMessage"
            }
          }
          service {
            name: "ServerReflection"
            method {
              name: "ServerReflectionInfo"
              input_type: ".grpc.reflection.v1.ServerReflectionRequest"
              output_type: ".grpc.reflection.v1.ServerReflectionResponse"
              client_streaming: true
              server_streaming: true
            }
          }
          options {
            swift_prefix: ""
          }
          syntax: "proto3"
        }
        file {
          name: "reservations.proto"
          package: "millrace.v1"
          dependency: "google/protobuf/duration.proto"
          dependency: "ratelimit_descriptor.proto"
          dependency: "ratelimit_service.proto"
          message_type {
            name: "ReserveRequest"
            field {
              name: "domain"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "domain"
            }
            field {
              name: "descriptors"
              number: 2
              label: LABEL_REPEATED
              type: TYPE_MESSAGE
              type_name: ".envoy.extensions.common.ratelimit.v3.RateLimitDescriptor"
              json_name: "descriptors"
            }
            field {
              name: "amount"
              number: 3
              label: LABEL_OPTIONAL
              type: TYPE_UINT64
              json_name: "amount"
            }
            field {
              name: "ttl"
              number: 4
              label: LABEL_OPTIONAL
              type: TYPE_MESSAGE
              type_name: ".google.protobuf.Duration"
              json_name: "ttl"
            }
            field {
              name: "on_expiry"
              number: 5
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "onExpiry"
            }
          }
          message_type {
            name: "ReserveResponse"
            field {
              name: "code"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_ENUM
              type_name: ".envoy.service.ratelimit.v3.RateLimitResponse.Code"
              json_name: "code"
            }
            field {
              name: "reservation_id"
              number: 2
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "reservationId"
            }
            field {
              name: "statuses"
              number: 3
              label: LABEL_REPEATED
              type: TYPE_MESSAGE
              type_name: ".envoy.service.ratelimit.v3.RateLimitResponse.DescriptorStatus"
              json_name: "statuses"
            }
          }
          message_type {
            name: "CommitRequest"
            field {
              name: "reservation_id"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_STRING
              json_name: "reservationId"
            }
            field {
              name: "actual_amount"
              number: 2
              label: LABEL_OPTIONAL
              type: TYPE_UINT64
              json_name: "actualAmount"
            }
          }
          message_type {
            name: "CommitResponse"
            field {
              name: "returned"
              number: 1
              label: LABEL_OPTIONAL
              type: TYPE_UINT64
              json_name: "returned"
            }
            field {
              name: "after_final_bill"
              number: 2
              label: LABEL_OPTIONAL
              type: TYPE_BOOL
              json_name: "afterFinalBill"
            }
          }
          service {
            name: "Reservations"
            method {
              name: "Reserve"
              input_type: ".millrace.v1.ReserveRequest"
              output_type: ".millrace.v1.ReserveResponse"
            }
            method {
              name: "Commit"
              input_type: ".millrace.v1.CommitRequest"
              output_type: ".millrace.v1.CommitResponse"
            }
          }
          options {
            swift_prefix: ""
          }
          syntax: "proto3"
        }
        """#
}
