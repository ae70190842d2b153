/// Objects that have done their work, so that the next requests need not allocate any.
public struct SpareObjects<Object: AnyObject> {
    @usableFromInline var objects: [Object] = []

    @inlinable public init() {}

    /// Others may still refer to it.
    @inlinable public mutating func add(_ object: Object) { if objects.count < 2_048 { objects.append(object) } }

    /// One that nobody else refers to, so that it can be changed.
    @inlinable public mutating func take() -> Object? {
        while var object = objects.popLast() { if isKnownUniquelyReferenced(&object) { return object } }
        return nil
    }
}
