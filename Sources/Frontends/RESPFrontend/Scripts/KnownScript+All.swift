import MillraceAccounts
import MillraceLimiterCore

// The table of known scripts. docs/guides/libraries.md lists their libraries, and ScriptVersions their hashes.

extension KnownScript {
    static let all: [KnownScript] = counters + windows + buckets

    private static let counters: [KnownScript] = [
        KnownScript(
            "limits-fixed",
            does: { .add(Addition($0.integer(2), .after($0.seconds(1)), .fromZero)) },
            replies: { $0.integer($1.result.number) }),
        KnownScript(
            "limits-clear",
            does: { _ in .deleteGroup },
            replies: { $0.integer($1.result.number) }),
        KnownScript(
            "django-redis",
            does: { .add(Addition($0.integer(1), .kept, .onlyIfPresent)) },
            replies: { $1.result.isDone ? $0.integer($1.result.number) : $0.null() }),
        KnownScript(
            "fastapi-limiter",
            does: { .add(Addition(1, .after($0.milliseconds(2)), .upToLimit, limit: $0.limit(1))) },
            // 0 means admitted, so a refusal in the last millisecond says 1.
            replies: { $0.integer($1.result.isDone ? 0 : $1.result.left == 0 ? 1 : $1.result.left) }),
        KnownScript(
            "laravel-add",
            does: { .set($0.value(1), .missing, .after($0.seconds(2)), reads: false) },
            replies: { $0.status($1.result.isDone) }),
        KnownScript(
            "express-6",
            does: { .add(Addition(1, .after($0.milliseconds(1)), .restartsLasting)) },
            replies: countAndTime),
        KnownScript(
            "express",
            does: {
                .add(Addition(1, .after($0.milliseconds(2)), $0.says(1, "1") ? .restartsAndRenews : .restartsLasting))
            },
            replies: countAndTime),
        KnownScript(
            "express-4.1",
            does: { .add(Addition(1, .after($0.milliseconds(2)), $0.says(1, "1") ? .always : .ifLasting)) },
            replies: countAndTime),
        KnownScript(
            "express-look",
            does: { _ in .read },
            replies: textAndTime),
        KnownScript(
            "rate-limiter-flexible",
            does: { .add(Addition($0.integer(1), .after($0.seconds(2)), .ifLasting)) },
            replies: countAndTime),
        KnownScript(
            "rate-limiter-flexible-valkey",
            does: { .add(Addition($0.integer(1), .after($0.seconds(2)), .ifNew)) },
            replies: countAndTime),
        KnownScript(
            "fastify",
            does: { fastify(&$0, renewsAt: 3, doublesAt: 4, otherwise: .fromZero) },
            replies: countAndTime),
        KnownScript(
            "fastify-10.2",
            does: { fastify(&$0, renewsAt: 3, doublesAt: 4, otherwise: .ifLasting) },
            replies: countAndTime),
        KnownScript(
            "fastify-10.0",
            does: { fastify(&$0, renewsAt: 3, otherwise: .ifLasting) },
            replies: countAndTime),
        KnownScript(
            "fastify-9",
            does: {
                // The count above which the caller is banned.
                $0.kept = $0.says(3, "-1") ? .max : $0.limit(2) + $0.limit(3)
                return fastify(&$0, renewsAt: 4, otherwise: .ifLasting)
            },
            replies: {
                $0.array(count: 3)
                $0.integer($1.result.number)
                $0.integer($1.result.left)
                $0.flag($1.result.number > $1.kept)
            }),
        KnownScript(
            "fastify-look",
            does: { _ in .read },
            replies: { if $0.isCounter($1.result) { $0.pair($1.result.number, max(0, $1.result.left)) } }),
        KnownScript(
            "nestjs", keys: 2, mainKey: 2,
            first: [{ .add(Addition(1, .after($0.milliseconds(2)), .ifLasting)) }],
            does: blockAboveLimit,
            replies: {
                let wasBlocked: Bool = $1.result.kind != .nothing
                $0.array(count: 4)
                $0.integer($1.earlier.number)
                $0.integer($1.earlier.left)
                $0.integer(wasBlocked || $1.result.isDone ? 1 : 0)
                $0.integer(wasBlocked ? $1.result.left : $1.result.isDone ? $1.kept : 0)
            }),
        KnownScript(
            "ulule",
            does: { .add(Addition($0.integer(1), .after($0.milliseconds(2)), .fromZero)) },
            replies: countAndTime),
        KnownScript(
            "ulule-look",
            does: { _ in .read },
            replies: {
                if $0.isCounter($1.result) {
                    $0.pair($1.result.number, $1.result.kind == .nothing ? 0 : $1.result.left)
                }
            }),
        KnownScript(
            "kong",
            does: { .add(Addition(1, .after($0.seconds(1)), .fromZero)) },
            replies: { $0.integer($1.result.number - 1) }),
        KnownScript(
            "kong-sync",
            does: { .add(Addition($0.integer(1), .at(KongEnd.milliseconds($0.integer(2, from: 1))), .ifNew)) },
            replies: { output, _ in output.null() }),
        KnownScript(
            "apisix",
            does: { .add(Addition($0.integer(3, from: 0), .after($0.seconds(2)), .restartsLasting)) },
            replies: { $1.result.isNew ? textAndTime(&$0, $1) : countAndTime(&$0, $1) }),
        KnownScript(
            "apisix-3.3",
            // It counts down from the limit, and starts anew if the key has no expiry.
            first: [
                { _ in .expire(.after(0), .hasNone) },
                { .set($0.limit(1), .missing, .after($0.seconds(2)), reads: false) },
            ],
            does: { .add(Addition(-$0.integer(3, from: 1))) },
            replies: {
                let seconds: Int64 = $1.result.left / 1_000 + $1.result.left % 1_000 / 500
                $0.array(count: 2)
                $0.integer($1.result.number)
                if $1.earlier.isDone { $0.bulk(String(seconds)) } else { $0.integer(seconds) }
            }),
        KnownScript(
            "envoy-refund",
            first: [{ .add(Addition(-$0.integer(1, from: 0), .after($0.seconds(2)), .onlyIfPresent)) }],
            // The script stops at 0. This deletes a counter of 0 or less, which its library reads as 0 too.
            does: { _ in .add(Addition(0, .after(0), .upToLimit)) },
            replies: { $0.integer(max(0, $1.earlier.number)) }),
        KnownScript(
            "throttled-fixed",
            does: {
                $0.kept = $0.limit(2)
                return .add(Addition($0.integer(3), .after($0.seconds(1)), .fromZero))
            },
            replies: { $0.pair($1.result.number > $1.kept ? 1 : 0, $1.result.number) }),
    ]

    private static let windows: [KnownScript] = [
        KnownScript(
            "limits-moving",
            does: {
                let now: Double = $0.number(1)
                return .stamp(
                    now, since: now - $0.number(3), cost: $0.integer(4, from: 0), limit: $0.limit(2),
                    life: $0.seconds(3))
            },
            replies: { $0.flag($1.result.isDone) }),
        KnownScript(
            "limits-moving-look",
            does: { .countStamps(since: $0.number(1), limit: $0.limit(2)) },
            replies: {
                guard $1.result.number > 0 else { return $0.null() }
                $0.array(count: 2)
                $0.text($1.result.level)
                $0.integer($1.result.number)
            }),
        KnownScript(
            "limits-3.10-moving-look",
            does: { .countStamps(since: $0.number(1), limit: $0.limit(2)) },
            replies: { stampAndCount(&$0, $1.result.level, $1.result.number) }),
        KnownScript(
            "limits-3.0-moving-look",
            // It names the latest stamp, and not the oldest.
            first: [{ .countStamps(since: $0.number(1), limit: 1) }],
            does: { .countStamps(since: $0.number(1), limit: $0.limit(2)) },
            replies: { stampAndCount(&$0, $1.earlier.level, $1.result.number) }),
        KnownScript(
            "limits-sliding", keys: 2, mainKey: 2,
            does: {
                .slide(
                    SlidingCounters(
                        .rolling, previous: $0.otherKey, length: $0.seconds(2), limit: $0.limit(1), cost: $0.integer(3))
                )
            },
            replies: { $0.flag($1.result.isDone) }),
        KnownScript(
            "limits-sliding-look", keys: 2, mainKey: 2,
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
            "throttled-sliding", keys: 2,
            does: { namedWindows(&$0, counts: true) },
            replies: { throttledSliding(&$0, $1, isLimited: !$1.result.isDone) }),
        earlyThrottledSliding("throttled-2.2.1-sliding", refusesLooks: false),
        earlyThrottledSliding("throttled-1.1-sliding", refusesLooks: true),
        KnownScript(
            "laravel-duration",
            does: { period(&$0, counts: true) },
            replies: {
                $0.array(count: 3)
                $0.flag($1.result.isNew || $1.result.number <= $1.kept)
                if $1.result.isNew { $0.integer($1.result.end) } else { $0.bulk(String($1.result.end)) }
                $0.integer($1.kept - $1.result.number)
            }),
        KnownScript(
            "laravel-duration-look",
            does: { period(&$0, counts: false) },
            replies: {
                guard !$1.result.isNew else { return $0.pair(0, $1.result.end) }
                $0.array(count: 2)
                $0.bulk(String($1.result.end))
                $0.integer($1.kept - $1.result.number)
            }),
    ]

    private static let buckets: [KnownScript] = [
        KnownScript(
            "throttled-bucket",
            does: { $0.bucket(.wholeTokens, rate: $0.number(1), capacity: $0.number(2), cost: $0.number(3)) },
            replies: throttledBucket),
        KnownScript(
            "throttled-leaking",
            does: { $0.bucket(.leaking, rate: $0.number(1), capacity: $0.number(2), cost: $0.number(3)) },
            replies: throttledBucket),
        KnownScript(
            "throttled-gcra",
            does: { $0.bucket(.cellRate, rate: 1 / $0.number(1), capacity: $0.number(2), cost: $0.number(3)) },
            replies: {
                cellRate(
                    &$0, $1.result.isDone ? 0 : 1, $1.tokens.rounded(.down), $1.timeToFill, $1.wait(for: $1.bucket.cost)
                )
            }),
        KnownScript(
            "throttled-gcra-look",
            does: { $0.bucket(.cellRate, rate: 1 / $0.number(1), capacity: $0.number(2), cost: 0) },
            replies: {
                guard $1.tokens < 1 else { return cellRate(&$0, 0, $1.tokens, $1.timeToFill, 0) }
                cellRate(&$0, 1, 0, $1.timeToFill, abs($1.tokens) / $1.bucket.rate)
            }),
        KnownScript(
            "redis-rate",
            does: {
                $0.bucket(.cellRate, rate: $0.number(2) / $0.number(3), capacity: $0.number(1), cost: $0.number(4))
            },
            replies: { redisRate(&$0, $1, needs: $1.bucket.cost) }),
        KnownScript(
            "redis-rate-at-most",
            does: {
                $0.bucket(
                    .cellRateInPart, rate: $0.number(2) / $0.number(3), capacity: $0.number(1), cost: $0.number(4))
            },
            replies: { redisRate(&$0, $1, needs: 1) }),
        KnownScript(
            "spring", keys: 2,
            does: {
                $0.bucket(
                    .wholeSeconds, rate: $0.number(1), capacity: $0.number(2), cost: $0.number(4),
                    time: $0.says(3, "") ? 0 : $0.number(3) * 1e6)
            },
            replies: { $0.pair($1.result.isDone ? 1 : 0, Int64(saturating: $1.tokens)) }),
        KnownScript(
            "traefik",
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
        input.kept = input.limit(4)
        return .period(now: input.number(1), start: input.integer(2), length: input.integer(3), counts: counts)
    }

    /// The two places are those of the flags `continueExceeding` and `exponentialBackoff`.
    private static func fastify(
        _ input: inout ScriptInput, renewsAt: Int, doublesAt: Int? = nil, otherwise usual: Addition.Style
    ) -> PlainCommand.Action {
        var style: Addition.Style = usual
        if let doublesAt, input.says(doublesAt, "true") { style = .doublesAboveLimit }
        if input.says(renewsAt, "true") { style = .renewsAboveLimit }
        return .add(Addition(1, .after(input.milliseconds(1)), style, limit: input.limit(2)))
    }

    /// Creates NestJS' key for a block if the hits in the other key are above the limit.
    ///
    /// Sliding counters are the log's only operation that writes one key depending on another. With an overlap of -1,
    /// they admit if 1 - hits ≤ -limit. A new key lives for three lengths, so a block may be 2 ms short.
    private static func blockAboveLimit(_ input: inout ScriptInput) -> PlainCommand.Action {
        input.kept = input.milliseconds(4)
        return .slide(
            SlidingCounters(
                .named, previous: input.otherKey, length: max(1, input.kept / 3), limit: -input.limit(3), cost: 1,
                overlap: -1))
    }

    /// The two windows of throttled-py. The script's own cost is kept for the reply.
    private static func namedWindows(_ input: inout ScriptInput, counts: Bool) -> PlainCommand.Action {
        let length: Int64 = input.seconds(1)
        let overlap: Double = 1 - Double(input.integer(4, from: 0) % length) / Double(length)
        input.kept = input.integer(3)
        return .slide(
            SlidingCounters(
                .named, previous: input.otherKey, length: length, limit: input.limit(2), cost: counts ? input.kept : 0,
                overlap: overlap))
    }

    /// Before 2.2.2, throttled-py counts refused requests too. Before 2.2.1, it also refuses those that cost nothing.
    private static func earlyThrottledSliding(_ name: String, refusesLooks: Bool) -> KnownScript {
        let count: Step = { .add(Addition($0.integer(3), .after(3 * min($0.seconds(1), .max / 3)), .fromZero)) }
        return KnownScript(
            name, keys: 2, first: [count],
            does: { namedWindows(&$0, counts: false) },
            replies: { output, outcome in
                let used: Double =
                    outcome.counters.weight(of: outcome.result.other, left: 0) + Double(outcome.result.number)
                let isLimited: Bool = used > Double(outcome.counters.limit) && (refusesLooks || outcome.kept != 0)
                throttledSliding(&output, outcome, isLimited: isLimited)
            })
    }

    private static func stampAndCount(_ output: inout ReplyBuffer, _ stamp: Double, _ count: Int64) {
        if count > 0 { output.pair(Int64(saturating: stamp), count) } else { output.array(count: 0) }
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

    private static func throttledSliding(_ output: inout ReplyBuffer, _ outcome: ScriptOutcome, isLimited: Bool) {
        let counters: SlidingCounters = outcome.counters
        let (previous, cost) = (counters.weight(of: outcome.result.other, left: 0), Double(outcome.kept))
        let seconds: Double = counters.overlap * Double(counters.length / 1_000)
        output.array(count: 3)
        output.flag(isLimited)
        output.whole(previous + Double(outcome.result.number) + Double(counters.cost))
        output.text(!isLimited ? 0 : cost <= previous ? seconds * cost / previous : seconds)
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
