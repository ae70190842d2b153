extension Node {
    /// The program's version.
    public static let version: String = "0.7.0"
}
