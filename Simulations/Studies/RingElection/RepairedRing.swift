/// LCR on a ring that repairs itself. It extends the textbook's election: members acknowledge each message, skip those
/// that do not, and start a new election if nobody leads.
///
/// **This is teaching code.** It shows how far a ring can be repaired, and what cannot be repaired: a dead member and a
/// member that is cut off look the same. Each side of a partition skips the other, closes its own ring and elects its
/// own leader, because nothing here needs a majority. `docs/internals/studies/elections.md` measures how often that
/// happens.
///
/// - Every hop is acknowledged. A message without a receipt is repeated, and after ``Settings/tries`` times the
///   neighbour is suspected and skipped (as in Chord's successor lists: everyone knows the whole ring).
/// - If a member is skipped, its predecessor removes its UID from the ring. Otherwise the UID would travel forever.
/// - The leader repeats its announcement. A member that hears none for a long time starts an election.
/// - If two leaders hear of each other, the one with the smaller UID resigns.
/// - Members regularly ask suspected ones whether they are back.
///
/// Time is counted in ticks of a length that the driver chooses.
public struct RepairedRing: Sendable {
    public struct Settings: Sendable {
        /// How long a member waits for a receipt before it repeats a message, in ticks.
        public var receiptTicks: UInt64 = 3
        /// How many times a message is sent before its receiver is suspected.
        public var tries = 4
        /// The time between a leader's announcements, in ticks.
        public var announcementTicks: UInt64 = 5
        /// How long a member waits for an announcement before it starts an election, in ticks.
        public var timeoutTicks: UInt64 = 25
        /// The time between questions to a suspected member, in ticks.
        public var questionTicks: UInt64 = 25

        public init() {}
    }

    public enum Body: Equatable, Sendable {
        case token(UInt64)
        case stop(leader: UInt64)
    }

    public struct Message: Equatable, Sendable {
        public enum Content: Equatable, Sendable {
            case carry(number: UInt64, Body)
            case receipt(number: UInt64)
            /// "Are you back?"
            case question
            case here
        }

        /// Places in the ring, counted clockwise from 0.
        public var from: Int
        public var to: Int
        public var content: Content

        public init(from: Int, to: Int, content: Content) {
            self.from = from
            self.to = to
            self.content = content
        }
    }

    /// A message that waits for its receipt.
    private struct Flight {
        var number: UInt64
        var to: Int
        var tries: Int
        var deadline: UInt64
    }

    /// The maximum number of waiting messages. If there are more, the oldest is dropped, since elections and
    /// announcements are repeated anyway.
    public static let maximumQueued = 64

    public let place: Int
    /// The UIDs of all members, clockwise.
    public let uids: [UInt64]
    public let settings: Settings
    public private(set) var leader: UInt64?
    /// Members that this one skips, by place.
    public private(set) var suspects: [Bool]
    /// How many elections this member has begun.
    public private(set) var elections = 0

    private var now: UInt64 = 0
    private var deadline: UInt64
    private var nextAnnouncement: UInt64 = 0
    private var nextQuestion: UInt64
    private var queue: [Body] = []
    private var flight: Flight?
    private var lastNumber: UInt64 = 0
    /// The last number received from each member. Members send one message at a time, so a repeated one never has a
    /// higher number.
    private var taken: [UInt64]
    private var outbox: [Message] = []

    public init(place: Int, uids: [UInt64], settings: Settings = Settings()) {
        precondition(uids.indices.contains(place), "place \(place) is not in the ring")
        precondition(Set(uids).count == uids.count, "no two members may have the same UID")
        precondition(settings.tries > 0 && settings.receiptTicks > 0, "a message is sent at least once")
        self.place = place
        self.uids = uids
        self.settings = settings
        suspects = Array(repeating: false, count: uids.count)
        taken = Array(repeating: 0, count: uids.count)
        deadline = settings.timeoutTicks
        nextQuestion = settings.questionTicks
    }

    public var uid: UInt64 { uids[place] }
    public var isLeader: Bool { leader == uid }

    /// The number of waiting messages, including the one without a receipt: at most ``maximumQueued``.
    public var queuedCount: Int { queue.count }

    /// The messages to send since the last call.
    public mutating func takeMessages() -> [Message] {
        defer { outbox = [] }
        return outbox
    }

    // MARK: Events

    /// Begins an election.
    public mutating func start() {
        elections += 1
        leader = nil
        deadline = now + settings.timeoutTicks
        put(.token(uid))
    }

    /// One unit of time has passed.
    public mutating func tick() {
        now += 1
        if let flight, now >= flight.deadline { sendAgain(flight) }
        if isLeader {
            if now >= nextAnnouncement { announce() }
        } else if now >= deadline {
            start()
        }
        if now >= nextQuestion {
            nextQuestion = now + settings.questionTicks
            for other in suspects.indices where suspects[other] { send(.question, to: other) }
        }
    }

    public mutating func receive(_ message: Message) {
        suspects[message.from] = false
        switch message.content {
        case .carry(let number, let body):
            // Acknowledge repeated messages, too: the first receipt may have been lost.
            send(.receipt(number: number), to: message.from)
            guard number > taken[message.from] else { return }
            taken[message.from] = number
            handle(body)
        case .receipt(let number):
            guard let flight, flight.number == number else { return }
            self.flight = nil
            queue.removeFirst()
            sendNext()
        case .question:
            send(.here, to: message.from)
        case .here:
            break
        }
    }

    // MARK: Electing

    private mutating func handle(_ body: Body) {
        switch body {
        case .token(let other):
            if other > uid {
                // A leader that sees a greater UID resigns.
                if isLeader { resign() }
                pass(body, of: other)
            } else if other < uid {
                // The sender hears from no leader. If this member knows none either, it starts an election, too.
                if leader == nil, elections == 0 { start() }
            } else if !isLeader {
                leader = uid
                announce()
            }
        case .stop(let winner):
            if winner == uid { return }  // it has come home
            if isLeader, winner < uid { return }  // ours will reach it
            leader = winner
            deadline = now + settings.timeoutTicks
            pass(body, of: winner)
        }
    }

    private mutating func resign() {
        leader = nil
        deadline = now + settings.timeoutTicks
    }

    private mutating func announce() {
        nextAnnouncement = now + settings.announcementTicks
        put(.stop(leader: uid))
    }

    /// Forwards a message of another member, unless this member skips that one.
    private mutating func pass(_ body: Body, of origin: UInt64) {
        var next = (place + 1) % uids.count
        while next != place, suspects[next] {
            if uids[next] == origin { return }
            next = (next + 1) % uids.count
        }
        put(body)
    }

    // MARK: Hops

    /// The next member that is not suspected; this one itself if all others are.
    private var successor: Int {
        var next = (place + 1) % uids.count
        while next != place, suspects[next] { next = (next + 1) % uids.count }
        return next
    }

    private mutating func put(_ body: Body) {
        // Do not queue the same message twice.
        if queue.dropFirst(flight == nil ? 0 : 1).contains(body) { return }
        if queue.count >= RepairedRing.maximumQueued { queue.remove(at: flight == nil ? 0 : 1) }
        queue.append(body)
        if flight == nil { sendNext() }
    }

    private mutating func sendNext() {
        guard flight == nil, let body = queue.first else { return }
        let target = successor
        if target == place {
            // This member is alone in the ring, so it receives its own messages at once.
            queue.removeFirst()
            handle(body)
            sendNext()
            return
        }
        lastNumber += 1
        flight = Flight(number: lastNumber, to: target, tries: 1, deadline: now + settings.receiptTicks)
        send(.carry(number: lastNumber, body), to: target)
    }

    private mutating func sendAgain(_ last: Flight) {
        if last.tries >= settings.tries {
            suspects[last.to] = true
            flight = nil
            // Drop a message of the member that is skipped from now on.
            if let body = queue.first, origin(of: body) == uids[last.to] { queue.removeFirst() }
            sendNext()
            return
        }
        flight = Flight(number: last.number, to: last.to, tries: last.tries + 1, deadline: now + settings.receiptTicks)
        send(.carry(number: last.number, queue[0]), to: last.to)
    }

    private func origin(of body: Body) -> UInt64 {
        switch body {
        case .token(let uid), .stop(let uid): uid
        }
    }

    private mutating func send(_ content: Message.Content, to other: Int) {
        outbox.append(Message(from: place, to: other, content: content))
    }
}
