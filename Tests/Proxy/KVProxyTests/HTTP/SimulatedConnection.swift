import KVBasics
import KVLinks

/// Whoever is at the other end of a proxy's connection.
protocol Party: AnyObject {
  func received(_ bytes: [UInt8])
  /// The proxy sends nothing more; `isRegular`: it did not abort.
  func ended(isRegular: Bool)
}

/// A connection between a thread of the proxy and a party, as the event loop and TCP make it: bytes
/// arrive late, in order, in any pieces, and only where somebody reads.
final class SimulatedConnection {
  /// One direction.
  private struct Way {
    var bytes: [UInt8] = []
    /// An arrival is planned.
    var isMoving = false
    /// Nothing follows `bytes`.
    var isEnding = false
    /// That is known at the other end.
    var hasEnded = false

    var hasNews: Bool { !bytes.isEmpty || isEnding && !hasEnded }

    mutating func take(_ count: Int) -> [UInt8] {
      if count >= bytes.count {
        defer { bytes = [] }
        return bytes
      }
      defer { bytes.removeFirst(count) }
      return Array(bytes[..<count])
    }
  }

  /// More than that waiting for a party is told to the proxy.
  static let waitingSoftMax = 8 << 10
  /// So much arrives at once.
  static let pieceMax = 4 << 10

  let id: ConnectionID
  private unowned let thread: SimulatedThread
  private let time: Timeline
  private var party: (any Party)?
  private let isAccepted: Bool
  /// Nanoseconds between two reads of the party.
  var readingPause = 0
  /// What the party sends next arrives in one piece.
  var isWhole = false

  private var toProxy = Way()
  private var toParty = Way()
  /// The proxy has closed it, or knows that it is gone.
  private var isForgotten = false
  /// The proxy does not read.
  private var isHeld = false
  /// Nothing leaves the proxy before it knows that the other side has accepted.
  private var isOpen: Bool
  private var isCongested = false
  private var isAborted = false
  /// The party closed its end: what is sent to it brings a reset.
  private var isLeft = false
  private var isBroken = false
  /// The most bytes that waited for the party.
  private(set) var waitingMost = 0

  /// - Parameter party: a client; `nil`: a backend is asked for.
  init(_ id: ConnectionID, _ thread: SimulatedThread, _ party: (any Party)?) {
    self.id = id
    self.thread = thread
    time = thread.world.time
    self.party = party
    isAccepted = party != nil
    isOpen = isAccepted
  }

  private var latency: ClosedRange<Int> { thread.world.latency }

  // The backend.

  func open(_ party: any Party) {
    self.party = party
    time.after(latency) { [self] in
      isOpen = true
      if !isForgotten { thread.take(.connected(id)) }
      moveToParty()
    }
  }

  func refuse() { time.after(latency) { self.lose("cannot connect: Connection refused") } }

  // The party.

  func send(_ bytes: [UInt8]) {
    if isLeft || toProxy.isEnding { return }
    toProxy.bytes += bytes
    moveToProxy()
  }

  /// It sends nothing more, and still reads.
  func finish() {
    toProxy.isEnding = true
    moveToProxy()
  }

  /// What was sent still arrives.
  func close() {
    finish()
    isLeft = true
  }

  /// What was sent and has not arrived is lost.
  func reset() {
    isLeft = true
    toProxy = Way()
    time.after(latency) { self.lose("receiving: Connection reset by peer") }
  }

  /// Who does not take answers gets to ask no more.
  private var isRead: Bool { !isHeld && !(isAccepted && isCongested) }

  private func moveToProxy() {
    guard !toProxy.isMoving, !isForgotten, isRead, toProxy.hasNews || isBroken else { return }
    toProxy.isMoving = true
    time.after(latency) { self.arriveAtProxy() }
  }

  private func arriveAtProxy() {
    toProxy.isMoving = false
    if isForgotten { return }
    let most = isWhole ? Int.max : Self.pieceMax
    let bytes = toProxy.take(isWhole ? most : piece(of: toProxy.bytes.count, most))
    if !bytes.isEmpty { thread.take(.received(id, bytes)) }
    if toProxy.bytes.isEmpty {
      if isBroken { return lose("sending: Broken pipe") }
      if toProxy.isEnding, !toProxy.hasEnded {
        toProxy.hasEnded = true
        // The loop does not relay at the port of the checks.
        if id.portKind == .proxyChecks { return lose("closed by the other side") }
        thread.take(.finished(id))
      }
    }
    moveToProxy()
  }

  /// Mostly all, now and then any part.
  private func piece(of count: Int, _ most: Int) -> Int {
    let count = min(count, most)
    return count > 1 && time.random.chance(thread.world.cutting)
      ? time.random.next(in: 1..<count) : count
  }

  private func lose(_ reason: String) {
    if isForgotten { return }
    isForgotten = true
    thread.take(.closed(id, reason: reason))
  }

  // The proxy.

  func perform(_ effect: LinkEffect) {
    switch effect {
    case .connect: break
    case .send(_, let bytes):
      toParty.bytes += bytes
      waitingMost = max(waitingMost, toParty.bytes.count)
      noteCongestion()
    case .finish: toParty.isEnding = true
    case .close:
      isForgotten = true
      toParty.isEnding = true
    case .abort:
      isForgotten = true
      isAborted = true
      toParty.bytes = []
      toParty.isEnding = true
    case .pause: isHeld = true
    case .resume:
      isHeld = false
      moveToProxy()
    }
    moveToParty()
  }

  private func noteCongestion() {
    let most = isCongested ? Self.waitingSoftMax / 2 : Self.waitingSoftMax
    let hasChanged = (toParty.bytes.count > most) != isCongested
    guard hasChanged, !isForgotten, id.portKind != .proxyChecks else { return }
    isCongested.toggle()
    thread.take(.congested(id, isCongested))
    moveToProxy()
  }

  private func moveToParty() {
    guard !toParty.isMoving, isOpen, toParty.hasNews else { return }
    toParty.isMoving = true
    time.after(latency.lowerBound + readingPause...latency.upperBound + readingPause) {
      self.arriveAtParty()
    }
  }

  private func arriveAtParty() {
    toParty.isMoving = false
    if isLeft {
      if toParty.bytes.isEmpty { return }
      toParty.bytes = []
      isBroken = true
      return isRead ? moveToProxy() : lose("sending: Broken pipe")
    }
    let bytes = toParty.take(piece(of: toParty.bytes.count, Self.pieceMax))
    noteCongestion()
    if !bytes.isEmpty { party?.received(bytes) }
    if toParty.bytes.isEmpty, toParty.isEnding, !toParty.hasEnded {
      toParty.hasEnded = true
      party?.ended(isRegular: !isAborted)
    }
    moveToParty()
  }
}
