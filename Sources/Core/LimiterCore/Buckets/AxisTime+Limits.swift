// The valid range of axis times. Messages and log entries with other times are refused: no correct node could have sent
// them.

extension AxisTime {
    /// Whether an axis can read this: it starts at 0 and counts nanoseconds, for 73 years at most.
    package var isReading: Bool { ns >= 0 && ns < 1 << 61 }

    /// Whether a span or a bound can start or end here.
    package var isPoint: Bool { self >= .never && ns < 1 << 62 }
}
