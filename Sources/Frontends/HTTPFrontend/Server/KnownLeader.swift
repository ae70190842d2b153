import HTTPTypes

/// The node that leads, as far as this node knows. A call that the log decides is quickest there.
public struct KnownLeader: Sendable {
    private let id: Int
    private let isThisNode: Bool

    static let fieldName: HTTPField.Name = HTTPField.Name("Millrace-Leader")!

    public init(id: Int, isThisNode: Bool) { (self.id, self.isThisNode) = (id, isThisNode) }

    func add(to fields: inout some FieldWriter & ~Copyable) {
        fields.add(KnownLeader.fieldName) { value in
            value += Int64(id)
            if isThisNode { value.add(";here") }
        }
    }
}
