package import MillraceJudge

extension Semantics {
    /// What the entries of a log format mean. Code that applies entries asks these switches, and compares no format's
    /// number.
    package init(logFormat format: UInt8) {
        self.init()
        if format <= 11 {
            (followsAnyLeap, movesWindowEnds, lendsAnyQuota, countsRefusedGroups) = (true, true, true, true)
            (blocksAnyRefusal, returnsFutureTokens, keepsNoNames, resetsInPlace) = (true, true, true, true)
            (matchesAddressPrefixes, lacksCalls) = (true, true)
        }
        if format <= 12 {
            (keepsOneWindow, leavesRatesToOwners, blockNamesPlan, forgetsEndedReservations) = (true, true, true, true)
        }
        if format <= 13 {
            (dropsUsageEarly, forgetsTurnsAtNewRate, spendsWaitingCalls, losesCountOfLoans) = (true, true, true, true)
            (erasesInPart, forgetsGifts, leavesTracesOfRefusals, lacksLedger) = (true, true, true, true)
            (movesForHopelessCalls, returnsHeldTokens, lacksUndo, forgetsResets) = (true, true, true, true)
            (resetsEndedWindows, notifiesOnlyOnce, forgetsLostQuotas, sumsAcrossPlans) = (true, true, true, true)
        }
        if format <= 14 {
            (keepsFewWindows, losesPlansToLeaps, billsWholeWindows, skipsPlansWithoutQuotas) = (true, true, true, true)
            (refusesLargeCharges, refusesLateCommits, resetsDropUsage, keepsWindowAtPlanEnd) = (true, true, true, true)
            (callsFullIDsOverload, lacksReaders, keepsIDsAlike) = (true, true, true)
            (missesCreditNotices, sumsAfterRefusal, lacksRows, finishesAtOnce) = (true, true, true, true)
        }
        if format <= 15 {
            lacksAudit = true
            forgetsLateUndos = true
            keepsOwnQuotas = true
            keepsWindowOfTrial = true
            ignoresReachedCaps = true
            ignoresNamedPlans = true
            followsLimitsOnlyUp = true
            ignoresMarks = true
            sharesQuotasAcrossPeriods = true
            chargesLateCommitsNow = true
            callsDroppedRowsFinal = true
            reopensLostPeriods = true
            stampsExemptTokens = true
            drainsTurnsAsGiven = true
            holdsResetTurns = true
        }
    }
}
