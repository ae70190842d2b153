extension Int64 {
    /// The number without its fraction, or the nearest that fits; 0 if it is not a number.
    package init(saturating number: Double) {
        self = number.isNaN ? 0 : number >= 0x1p63 ? .max : number <= -0x1p63 ? .min : Int64(number)
    }
}
