/// Keeps the large struct that contains it in one place in memory.
///
/// Swift 6.3 may copy a whole struct to the stack just to call one of its getters. For a node's state, that is
/// kilobytes, several times for each event. The compiler always passes a struct by its address if it contains an
/// existential.
package struct InPlace: Sendable {
    private let existential: any Sendable = ()

    package init() {}
}
