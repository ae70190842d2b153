import MillraceAccounts
import MillraceLimiterCore

// The table of known scripts. docs/guides/libraries.md lists their libraries and versions.

extension KnownScript {
    static let all: [KnownScript] = counters + windows + buckets

    private static let counters: [KnownScript] = [
        KnownScript(
            "limits-fixed", "628bd136a573a06b346879695681af12ccef300f",
            does: { .add(Addition($0.integer(2), .after($0.seconds(1)), .fromZero)) },
            replies: { $0.integer($1.result.number) }),
        KnownScript(
            "limits-clear", "f2994557f1daca13bfef97c2a31ca4b174e031ca",
            does: { _ in .deleteGroup },
            replies: { $0.integer($1.result.number) }),
        KnownScript(
            "django-redis", "f4a7da3e5d8ea3b46642af08427151cae0190400",
            does: { .add(Addition($0.integer(1), .kept, .onlyIfPresent)) },
            replies: { $1.result.isDone ? $0.integer($1.result.number) : $0.null() }),
        KnownScript(
            "fastapi-limiter", "a3f9e982197e9e887f6b5dcb7ec273863bb83aad",
            does: { .add(Addition(1, .after($0.milliseconds(2)), .upToLimit, limit: $0.limit(1))) },
            // 0 means admitted, so a refusal in the last millisecond says 1.
            replies: { $0.integer($1.result.isDone ? 0 : $1.result.left == 0 ? 1 : $1.result.left) }),
        KnownScript(
            "laravel-add", "a08c9c69b7c07ae2485190873b90d128a23e502d",
            does: { .set($0.value(1), .missing, .after($0.seconds(2)), reads: false) },
            replies: { $0.status($1.result.isDone) }),
        KnownScript(
            "express", "81dbecea94d2d10514719b20ed51faf711529d9d",
            does: {
                .add(Addition(1, .after($0.milliseconds(2)), $0.says(1, "1") ? .restartsAndRenews : .restartsLasting))
            },
            replies: countAndTime),
        KnownScript(
            "express-4.1", "b829ec02dca78a148dfc75dd3c86f488ed007c68", "3f424a504987d231baa2e19159bb5def8ad32f87",
            does: { .add(Addition(1, .after($0.milliseconds(2)), $0.says(1, "1") ? .always : .ifLasting)) },
            replies: countAndTime),
        KnownScript(
            "express-look", "6aeb97ed6086dcdeafdc6fda3999a0d0e38ec96a",
            does: { _ in .read },
            replies: textAndTime),
        KnownScript(
            "rate-limiter-flexible", "a1de965f42e177aa339706bd580f049065eca79a",
            does: { .add(Addition($0.integer(1), .after($0.seconds(2)), .ifLasting)) },
            replies: countAndTime),
        KnownScript(
            "fastify", "b8a19d47785922bb04e7a9fdb49e90d89be1b8af",
            does: {
                let style: Addition.Style =
                    $0.says(3, "true") ? .renewsAboveLimit : $0.says(4, "true") ? .doublesAboveLimit : .fromZero
                return .add(Addition(1, .after($0.milliseconds(1)), style, limit: $0.limit(2)))
            },
            replies: countAndTime),
        KnownScript(
            "fastify-look", "4c7d9ef62b3d4f8efd8d11d5d2fd1a56b1e723bc",
            does: { _ in .read },
            replies: { if $0.isCounter($1.result) { $0.pair($1.result.number, max(0, $1.result.left)) } }),
        KnownScript(
            "kong", "c0c8112b7b72f6e62996d9728dce30fac38286b6",
            does: { .add(Addition(1, .after($0.seconds(1)), .fromZero)) },
            replies: { $0.integer($1.result.number - 1) }),
        KnownScript(
            "kong-sync", "5d30863604236a151eb61aae06fd7c8ba051d3e0",
            does: { .add(Addition($0.integer(1), .at($0.seconds(2)), .ifNew)) },
            replies: { output, _ in output.null() }),
        KnownScript(
            "apisix", "4290663dbaf4059eff26fa6a41958a298e9391b5",
            does: { .add(Addition($0.integer(3, from: 0), .after($0.seconds(2)), .restartsLasting)) },
            replies: { $1.result.isNew ? textAndTime(&$0, $1) : countAndTime(&$0, $1) }),
    ]

    private static let windows: [KnownScript] = [
        KnownScript(
            "limits-moving", "741eab638ba93ed71020bb821c45c022d0fa02c4",
            does: {
                let now: Double = $0.number(1)
                return .stamp(
                    now, since: now - $0.number(3), cost: $0.integer(4, from: 0), limit: $0.limit(2),
                    life: $0.seconds(3))
            },
            replies: { $0.flag($1.result.isDone) }),
        KnownScript(
            "limits-moving-look", "ad795214f59fe26d6fdec07973836dd16586f5ec",
            does: { .countStamps(since: $0.number(1), limit: $0.limit(2)) },
            replies: {
                guard $1.result.number > 0 else { return $0.null() }
                $0.array(count: 2)
                $0.text($1.result.level)
                $0.integer($1.result.number)
            }),
        KnownScript(
            "limits-sliding", "e8ac2a60cb040b0dbb56815a1e9c6fd032ce62e7", keys: 2, mainKey: 2,
            does: {
                .slide(
                    SlidingCounters(
                        .rolling, previous: $0.otherKey, length: $0.seconds(2), limit: $0.limit(1), cost: $0.integer(3))
                )
            },
            replies: { $0.flag($1.result.isDone) }),
        KnownScript(
            "limits-sliding-look", "e7a0a27d4101baabb124af209bb0245197a359a1", keys: 2, mainKey: 2,
            does: {
                .slide(SlidingCounters(.rollingLook, previous: $0.otherKey, length: $0.seconds(1), limit: 0, cost: 0))
            },
            replies: {
                $0.array(count: 4)
                if $1.result.otherLeft == -2 { $0.null() } else { $0.bulk(String($1.result.other)) }
                $0.integer($1.result.otherLeft)
                $0.value($1.result)
                $0.integer($1.result.left)
            }),
        KnownScript(
            "throttled-sliding", "e2be2bb446d8824c5a0ef425a63ad79984f4ceac", keys: 2,
            does: {
                let length: Int64 = $0.seconds(1)
                let overlap: Double = 1 - Double($0.integer(4, from: 0) % length) / Double(length)
                return .slide(
                    SlidingCounters(
                        .named, previous: $0.otherKey, length: length, limit: $0.limit(2), cost: $0.integer(3),
                        overlap: overlap))
            },
            replies: throttledSliding),
        KnownScript(
            "laravel-duration", "29cc07bd431ccbf64637e5dcb60484560fdfa2da",
            does: { period(&$0, counts: true) },
            replies: {
                $0.array(count: 3)
                $0.flag($1.result.isNew || $1.result.number <= $1.limit)
                if $1.result.isNew { $0.integer($1.result.end) } else { $0.bulk(String($1.result.end)) }
                $0.integer($1.limit - $1.result.number)
            }),
        KnownScript(
            "laravel-duration-look", "1c5d436d6863e949247f4fa66fa1e32b7fa18da9",
            does: { period(&$0, counts: false) },
            replies: {
                guard !$1.result.isNew else { return $0.pair(0, $1.result.end) }
                $0.array(count: 2)
                $0.bulk(String($1.result.end))
                $0.integer($1.limit - $1.result.number)
            }),
    ]

    private static let buckets: [KnownScript] = [
        KnownScript(
            "throttled-bucket", "0b375fed3ba31d8ff89c0d87f05a47222c294639",
            does: { $0.bucket(.wholeTokens, rate: $0.number(1), capacity: $0.number(2), cost: $0.number(3)) },
            replies: throttledBucket),
        KnownScript(
            "throttled-leaking", "3e5979d2e18e05ce09fefed798c7dcce85173ad3",
            does: { $0.bucket(.leaking, rate: $0.number(1), capacity: $0.number(2), cost: $0.number(3)) },
            replies: throttledBucket),
        KnownScript(
            "throttled-gcra", "6451cdc7599bd26c524ecfadb8e3daa985d63baf",
            does: { $0.bucket(.cellRate, rate: 1 / $0.number(1), capacity: $0.number(2), cost: $0.number(3)) },
            replies: {
                cellRate(
                    &$0, $1.result.isDone ? 0 : 1, $1.tokens.rounded(.down), $1.timeToFill, $1.wait(for: $1.bucket.cost)
                )
            }),
        KnownScript(
            "throttled-gcra-look", "90b6d68823beeb34f07442b055f7712786bb4247",
            does: { $0.bucket(.cellRate, rate: 1 / $0.number(1), capacity: $0.number(2), cost: 0) },
            replies: {
                guard $1.tokens < 1 else { return cellRate(&$0, 0, $1.tokens, $1.timeToFill, 0) }
                cellRate(&$0, 1, 0, $1.timeToFill, abs($1.tokens) / $1.bucket.rate)
            }),
        KnownScript(
            "redis-rate", "f52a5b566060d79fd321d695df55bc918339c4aa",
            does: {
                $0.bucket(.cellRate, rate: $0.number(2) / $0.number(3), capacity: $0.number(1), cost: $0.number(4))
            },
            replies: { redisRate(&$0, $1, needs: $1.bucket.cost) }),
        KnownScript(
            "redis-rate-at-most", "054143318f521948424aa25df61d7f7ba835a9d7",
            does: {
                $0.bucket(
                    .cellRateInPart, rate: $0.number(2) / $0.number(3), capacity: $0.number(1), cost: $0.number(4))
            },
            replies: { redisRate(&$0, $1, needs: 1) }),
        KnownScript(
            "spring", "0ad5736ed1c04aae6ec194376c784b89b8c08a7a", "775635cca91092477cbcee85fd800accb6adc4b2", keys: 2,
            does: {
                $0.bucket(
                    .wholeSeconds, rate: $0.number(1), capacity: $0.number(2), cost: $0.number(4),
                    time: $0.says(3, "") ? 0 : $0.number(3) * 1e6)
            },
            replies: { $0.pair($1.result.isDone ? 1 : 0, Int64(saturating: $1.tokens)) }),
        KnownScript(
            "traefik", "a82138cfb0cc9aa6e05d666c1f912744aefbe711",
            does: {
                $0.bucket(
                    .borrowing, rate: $0.number(1), capacity: $0.number(2), cost: 1, time: $0.number(4),
                    longestWait: $0.number(5), life: $0.seconds(3))
            },
            replies: {
                $0.array(count: 3)
                $0.bulk("true")
                $0.text($1.wait(for: 1))
                $0.text($1.tokens)
            }),
    ]

    // MARK: Shared parts

    private static func period(_ input: inout ScriptInput, counts: Bool) -> PlainCommand.Action {
        _ = input.limit(4)
        return .period(now: input.number(1), start: input.integer(2), length: input.integer(3), counts: counts)
    }

    private static func countAndTime(_ output: inout ReplyBuffer, _ outcome: ScriptOutcome) {
        output.pair(outcome.result.number, outcome.result.left)
    }

    private static func textAndTime(_ output: inout ReplyBuffer, _ outcome: ScriptOutcome) {
        guard output.isCounter(outcome.result) else { return }
        output.array(count: 2)
        output.value(outcome.result)
        output.integer(outcome.result.left)
    }

    private static func throttledBucket(_ output: inout ReplyBuffer, _ outcome: ScriptOutcome) {
        output.array(count: 2)
        output.flag(!outcome.result.isDone)
        output.whole(outcome.tokens)
    }

    private static func throttledSliding(_ output: inout ReplyBuffer, _ outcome: ScriptOutcome) {
        guard case .slide(let counters) = outcome.action else {
            preconditionFailure("\(outcome.action) does not slide")
        }
        let (previous, cost) = (counters.weight(of: outcome.result.other, left: 0), Double(counters.cost))
        let seconds: Double = counters.overlap * Double(counters.length / 1_000)
        output.array(count: 3)
        output.flag(!outcome.result.isDone)
        output.whole(previous + Double(outcome.result.number) + cost)
        output.text(outcome.result.isDone ? 0 : cost <= previous ? seconds * cost / previous : seconds)
    }

    private static func redisRate(_ output: inout ReplyBuffer, _ outcome: ScriptOutcome, needs tokens: Double) {
        guard outcome.result.isDone else {
            return cellRate(&output, 0, 0, outcome.wait(for: tokens), outcome.timeToFill)
        }
        cellRate(&output, outcome.taken, outcome.tokens, -1, outcome.timeToFill)
    }

    /// Two integers, and two times as strings.
    private static func cellRate(
        _ output: inout ReplyBuffer, _ verdict: Double, _ tokens: Double, _ first: Double, _ second: Double
    ) {
        output.array(count: 4)
        output.whole(verdict)
        output.whole(tokens)
        output.text(first)
        output.text(second)
    }
}
