extension Mutant {
    private static let anchors = "Sources/Cluster/Owners/Owner/Anchors.swift"
    private static let assigner = "Sources/Cluster/Owners/Assigner/Assigner.swift"
    private static let conversations = "Sources/Cluster/Owners/Conversations.swift"
    private static let answers = "Sources/Cluster/Holders/Rates/OwnerConversations.swift"
    private static let callers = "Sources/Cluster/Holders/Callers/Callers.swift"
    private static let conversation = "Sources/Cluster/Holders/Rates/Conversation.swift"
    private static let notes = "Sources/Cluster/Owners/Tenure/Tenure+Notes.swift"
    private static let owner = "Sources/Cluster/Owners/Owner/Owner.swift"
    private static let ownerLog = "Sources/Cluster/Owners/Owner/Owner+Log.swift"
    private static let records = "Sources/Cluster/Owners/Tenure/Tenure+Records.swift"
    private static let range = "Sources/Cluster/ClusterState/RangeState.swift"
    private static let returned = "Sources/Cluster/Owners/Tenure/ReturnedSpans.swift"
    private static let tenureReturns = "Sources/Cluster/Owners/Tenure/Tenure+Returns.swift"
    private static let reports = "Sources/Cluster/Holders/Rates/ReportDraft.swift"
    private static let runtime = "Sources/Cluster/NodeRuntime/NodeRuntime.swift"
    private static let serving = "Sources/Cluster/Owners/Owner/Owner+Serving.swift"
    private static let image = "Sources/Cluster/ClusterState/Formats/StateImage.swift"
    private static let tenure = "Sources/Cluster/Owners/Tenure/Tenure.swift"
    private static let granting = "Sources/Cluster/Owners/Tenure/Tenure+Granting.swift"

    /// "Section" is a section of the design.
    static let coordination: [Mutant] =
        replicatedLog + takingOver + axis + handingOut + takingBack + reportsAndAnswers + usefulness

    // MARK: - What the log says

    private static let replicatedLog: [Mutant] = [
        Mutant(
            "coordination.takeover-forgets-floor",
            "An assignment does not raise the floor to the horizon (section 3).",
            .remove("floor = max(floor, horizon)", in: range)),
        Mutant(
            "coordination.dead-covers-count",
            "A cover of another epoch counts: a dead owner's cover uses up the new owner's tokens (section 3).",
            .expression("cover.epoch == epoch", becomes: "true", in: range)),
        Mutant(
            "coordination.releases-by-first-chunk",
            "A release of several chunks is complete with the first one that arrives (section 3).",
            .expression("partial.received.count == partial.count", becomes: "true", in: range)),
        Mutant(
            "coordination.snapshot-forgets-horizon",
            "Snapshots do not contain the horizon (section 3).",
            .expression("range.horizon.ns", becomes: "AxisTime.never.ns", in: image)),
    ]

    // MARK: - Taking over a range, and losing it

    private static let takingOver: [Mutant] = [
        Mutant(
            "coordination.takeover-forgets-slack",
            "A new owner does not add the slack to the floor (section 3).",
            .expression(
                "log.floor + parameters.slack(of: terms) + parameters.margin",
                becomes: "log.floor + parameters.margin", in: records)),
        Mutant(
            "coordination.takeover-forgets-bound",
            "A new owner ignores the bounds of earlier tenures (section 3).",
            .expression(
                "note?.record(of: bound, axis: axis)",
                becomes: "note?.record(of: bound, axis: axis) ?? (BucketRecord(tat: axis) as BucketRecord?)", in: notes)
        ),
        Mutant(
            "coordination.takeover-forgets-margin",
            "A new owner adds no margin for the drift of a zombie's clock (section 3).",
            .expression("parameters.margin", becomes: "0", within: "tat: bound.time + parameters.margin,", in: notes),
            .expression(
                "parameters.margin", becomes: "0", within: "log.wideFloor + wide) + parameters.margin", in: records),
            .expression(
                "log.floor + parameters.slack(of: terms) + parameters.margin",
                becomes: "log.floor + parameters.slack(of: terms)", in: records)),
        Mutant(
            "coordination.ignores-incarnation",
            "A restarted process goes on in the epoch of the process before it (section 3).",
            .expression("owner == processID", becomes: "owner?.node == processID.node", in: owner)),
        Mutant(
            "coordination.ignores-own-end",
            "An owner goes on after it has applied that its range was assigned to another node (section 3).",
            .statements(
                "end(range) if isOurs(state.owner(of: range)) { takeOver(range, state: state, now: now) }",
                become: """
                    if isOurs(state.owner(of: range)) {
                        end(range)
                        takeOver(range, state: state, now: now)
                    }
                    """, in: owner)),
        Mutant(
            "coordination.snapshot-keeps-tenure",
            "A snapshot that shows another epoch does not end the tenure (section 3).",
            .expression("!isStillOurs", becomes: "false", in: owner)),
        Mutant(
            "coordination.resumes-ended-epoch",
            "A snapshot starts an epoch again that has ended in this process (section 3).",
            .expression("state.epoch(of: range) > lastEpochs[range.index]", becomes: "true", in: owner)),
        Mutant(
            "coordination.grants-after-release",
            "An owner goes on granting after it has proposed a release (section 3).",
            .remove(
                "(tenures[range].phase, tenures[range].movedUpTo) = (.releasing, state.applied) stopServing(range)",
                in: ownerLog)),
        Mutant(
            "coordination.release-forgets-slack",
            "A release names only the buckets with bounds, and not those that were granted slack (section 3).",
            .insert("if record.proposed <= axis { return true }", before: "guard record.tat > axis else {", in: tenure)),
    ]

    // MARK: - The axis

    private static let axis: [Mutant] = [
        Mutant(
            "coordination.axis-jumps-ahead",
            "A new owner's axis starts ahead of the old owner's (section 4).",
            .expression(
                "max(stamp, anchor.stamp + drift.shortest(max(0, now - anchor.clock)))",
                becomes: "max(stamp, anchor.stamp + drift.shortest(max(0, now - anchor.clock))) + 300_000_000",
                in: anchors)),
        Mutant(
            "coordination.keeps-older-anchors",
            "A newer tenure's cover does not replace an anchor whose stamp is as high (section 4).",
            .insert(
                "if let known = anchors[range.index], known.stamp >= stamp { return }",
                before: "if let known = anchors[range.index], known.stamp >= stamp", in: anchors)),
        Mutant(
            "coordination.distrust-keeps-anchors",
            "Anchors stay although the clock is no longer trusted (section 4).",
            .remove("anchors.distrustClock(since: trusted, now: now, drift: drift)", in: owner)),
        Mutant(
            "coordination.distrust-keeps-tenures",
            "Tenures go on although the clock is no longer trusted (section 4).",
            .remove("for range in RangeID.all where tenures[range].phase == .serving { end(range) }", in: owner)),
        Mutant(
            "coordination.distrust-keeps-spans",
            "Spans and brackets stay although the clock is no longer trusted (section 4).",
            .insert(
                "return", before: "discardAllowances(in: store) for i in all.indices",
                in: "Sources/Cluster/Holders/Rates/Brackets.swift")),
        Mutant(
            "coordination.reads-clock-before-bytes",
            "Now and then an owner decides with a clock that was read before the report's bytes were (section 4).",
            .expression(
                "owner.receive(report, from: peer, state: replica.state, now: now)",
                becomes: """
                    owner.receive(
                        report, from: peer, state: replica.state,
                        now: report.number % 128 == 127 ? now + -100_000_000 : now)
                    """, in: runtime),
            .expression(
                "owner.receive(report, from: target, state: replica.state, now: now)",
                becomes: """
                    owner.receive(
                        report, from: target, state: replica.state,
                        now: report.number % 128 == 127 ? now + -100_000_000 : now)
                    """, in: runtime)),
        Mutant(
            "coordination.brackets-from-answer",
            "A bracket begins when the answer arrives, and not when the report was sent (section 4).",
            .expression(
                "lines[i].conversation.firstSent", becomes: "now", within: "sent: lines[i].conversation.firstSent",
                in: answers)),
        Mutant(
            "coordination.brackets-from-repeat",
            "The bracket of a repeated report begins when it was last sent, and not when it was first sent (section 4).",
            .expression(
                "lines[i].conversation.firstSent", becomes: "lines[i].conversation.lastSent",
                within: "sent: lines[i].conversation.firstSent", in: answers)),
        Mutant(
            "coordination.installs-old-epochs",
            "A holder spends an allowance of an earlier epoch by the bracket of the newer one (section 4).",
            .expression(
                "answer.readings.contains(where: { $0.range == item.range && $0.epoch == bracket.epoch })",
                becomes: "true", in: answers)),
    ]

    // MARK: - Handing out

    private static let handingOut: [Mutant] = [
        Mutant(
            "coordination.ignores-horizon",
            "Slack is handed out beyond the horizon (section 3).",
            .expression("min(axis, log.horizon)", becomes: "axis", in: granting)),
        Mutant(
            "coordination.ignores-grace",
            "An owner hands out what is covered, however long ago its horizon has passed (section 3).",
            .expression("axis <= log.horizon + parameters.grace", becomes: "true", in: granting)),
        Mutant(
            "coordination.grants-on-proposed-bound",
            "An owner hands out up to a bound that it has proposed, but not yet applied (section 3).",
            .insert(
                "return max(bucket.record.proposed, min(axis, log.horizon) + parameters.slack(of: bucket.terms))",
                before: "let bound = bucket.record.loweredAt", in: granting)),
        Mutant(
            "coordination.saves-beyond-burst",
            "An idle bucket saves up more than its burst (section 2).",
            .expression(
                "max(bucket.tat, axis)", becomes: "bucket.tat",
                within: "let start = max(bucket.tat, axis) let allowed = allowedEnd(", in: granting)),
        Mutant(
            "coordination.lends-beyond-burst",
            "An allowance is as large as the holder wants, whatever is left in the bucket (section 3).",
            .expression(
                "min(wanted, half, covered, Tenure.maximumAllowance(of: terms))",
                becomes: "min(wanted, covered, Tenure.maximumAllowance(of: terms))", in: granting)),
        Mutant(
            "coordination.lends-without-spending",
            "An allowance does not move the bucket's `tat`, so that the same span is handed out again (section 3).",
            .expression("allowance.end", becomes: "start", in: granting)),
        Mutant(
            "coordination.own-keys-are-free",
            "An owner that admits a request without a report does not store the bucket's new `tat`.",
            .remove("tenures[range].update(bucket, axis: axis)", in: "Sources/Cluster/Owners/Owner/Owner+OwnKeys.swift")
        ),
        Mutant(
            "coordination.takes-spans-back",
            "An owner takes back spans that a holder may still spend (section 3).",
            .insert(
                "bucket.tat = bucket.tat - item.want / 2",
                before: "let before = tenures[range].shownTat(of: bucket, axis: axis)",
                in: serving)),
    ]

    // MARK: - Taking back

    private static let takingBack: [Mutant] = [
        Mutant(
            "coordination.takes-back-what-was-used",
            "All of an allowance that has ended is free again, also what was used of it (section 5).",
            .expression("settled.start + settled.used", becomes: "settled.start", in: tenureReturns)),
        Mutant(
            "coordination.reuses-without-spending",
            "Time that came back can be spent again and again (section 5).",
            .remove("list[i].free = start + taken", in: returned)),
        Mutant(
            "coordination.forgets-what-it-moves",
            "Where two parts become one, what was spent of the later one is forgotten (section 5).",
            .expression("max(first.free, axis) + spent", becomes: "max(first.free, axis)", in: returned)),
    ]

    // MARK: - Reports and answers

    private static let reportsAndAnswers: [Mutant] = [
        Mutant(
            "coordination.answers-repeats-anew",
            "An owner serves a repeated report again, and does not repeat its answer (section 5).",
            .expression("report.number == last", becomes: "false", in: conversations),
            .expression("report.number > last", becomes: "true", in: conversations)),
        Mutant(
            "coordination.takes-answers-twice",
            "A holder takes every answer, even if it has seen its number before (section 5).",
            .expression("outstanding?.number == answer.number", becomes: "true", in: conversation)),
        Mutant(
            "coordination.settles-twice",
            "A request takes every verdict about it, and not only the first (section 5).",
            .expression(
                "waiting.removeValue(forKey: ticket)", becomes: "waiting[ticket]",
                in: "Sources/Cluster/Holders/Rates/Tickets.swift")),
        Mutant(
            "coordination.admits-one-more",
            "A holder admits one request more of a group than the owner did (section 5).",
            .expression(
                "number < UInt64(admitted)", becomes: "number < UInt64(admitted) + 1",
                in: "Sources/Cluster/Holders/Rates/Verdict+Decisions.swift")),
        Mutant(
            "coordination.ignores-costs",
            "Every request costs one token (section 5).",
            .expression(
                "waiting.request.time ?? 0",
                becomes: "waiting.request.bucket.time(of: min(1, waiting.request.cost)) ?? 0", in: reports)),
        Mutant(
            "coordination.admits-when-isolated",
            "An isolated node admits requests although the rule says `onIsolation: deny` (section 5).",
            .insert(
                """
                if bucket.onIsolation == .deny {
                    return decide(waiting, .admitted(limit: bucket.burst))
                }
                """, before: "switch bucket.onIsolation {", in: callers)),
    ]

    // MARK: - Usefulness: a limiter that refuses everything is safe, but no limiter

    private static let usefulness: [Mutant] = [
        Mutant(
            "coordination.denies-everything",
            "An owner refuses every request and lends nothing (section 1).",
            .expression(
                "max(0, min(Int64(group.count), (allFree + (allowed - top)) / group.time))", becomes: "0",
                in: granting),
            .expression("time > 0", becomes: "false", in: granting)),
        Mutant(
            "coordination.reserves-past-empty",
            "A bound covers a tenth of the burst, even past the point where its bucket is empty (section 3).",
            .expression(
                "terms.emptyTat(at: axis) + soon - end", becomes: "terms.tolerance",
                in: "Sources/Cluster/Owners/Tenure/Tenure+Bounds.swift")),
        Mutant(
            "coordination.never-proposes-again",
            "A cover that was lost with its leader is never proposed again (section 3).",
            .expression("now - batches.inFlight[i].proposedAt > timeout", becomes: "false", in: ownerLog)),
        Mutant(
            "coordination.never-repeats-reports",
            "A report that was lost is never sent again (section 5).",
            .expression("now - lastSent > wait", becomes: "false", in: conversation),
            // Giving up the report would hide the bug: its requests are then sent again.
            .remove(
                """
                for i in lines.indices where lines[i].conversation.outstanding != nil && now - lines[i].conversation.firstSent > timeout { abandon(i) }
                """, in: answers)),
        Mutant(
            "coordination.never-reassigns",
            "The ranges of a dead node stay with it (section 3).",
            .insert("return true", before: "guard isAlive else { return false }", in: assigner)),
    ]
}
