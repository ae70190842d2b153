import Synchronization

/// The keys of an ``AccountImage``. They share the pages of the node's tables until the image is encoded.
///
/// While anything shares a page, the node must copy it for its next change. Within the seconds that a snapshot takes,
/// that is most pages, and the allocator keeps their memory: 30 bytes for each customer. A stray copy of the image
/// would hold on to the pages. So all copies have this one object, which lets go for all of them.
final class SharedKeys: Sendable {
    private enum State {
        case sharing(KeyStore)
        case copied(KeyImage)
    }

    private let state: Mutex<State>

    init(_ keys: KeyStore) { state = Mutex(.sharing(keys)) }

    /// Copies the cells, and lets their pages go.
    func image() -> KeyImage {
        state.withLock { state in
            let image: KeyImage =
                switch state {
                case .sharing(let keys): KeyImage(of: keys)
                case .copied(let image): image
                }
            state = .copied(image)
            return image
        }
    }
}
