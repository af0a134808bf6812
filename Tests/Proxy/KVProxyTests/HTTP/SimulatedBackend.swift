import KVBalancing
import KVBasics
import KVHTTP

/// What a backend does with one request.
enum Conduct: CaseIterable {
  case answers
  /// Ends the connection after its answer without a word, and may meet the next request.
  case answersAndLeaves
  /// Answers before the request's body has come.
  case answersEarly
  /// Takes the request and ends the connection.
  case leaves
  case isSilent
  /// Ends the connection somewhere in its answer.
  case breaksOff
  /// What it sends is no response.
  case babbles
  /// Sends less than it announced.
  case saysTooMuch
  /// Sends more than it announced.
  case saysTooLittle
}

/// A server that answers each request with its number.
final class SimulatedBackend {
  enum Entrance { case accepts, refuses, ignores }

  let address: BackendAddress
  unowned let world: World
  var entrance = Entrance.accepts
  /// Nanoseconds from a whole request to the answer.
  var takes = 100_000...1_000_000
  /// What it does with the next request.
  var conduct: () -> Conduct = { .answers }
  /// So often an answer's body has the number.
  var repetitions: () -> Int = { 2 }
  private var sessions: [BackendSession] = []

  init(_ address: String, _ world: World) {
    self.address = BackendAddress(address)
    self.world = world
  }

  func knock(_ connection: SimulatedConnection) {
    switch entrance {
    case .accepts:
      let session = BackendSession(connection, self)
      sessions.append(session)
      connection.open(session)
    case .refuses: connection.refuse()
    case .ignores: break
    }
  }

  func forget(_ session: BackendSession) { sessions.removeAll { $0 === session } }

  /// Ends at once, with all connections.
  func die() {
    entrance = .refuses
    for session in sessions { session.reset() }
    sessions = []
  }
}

/// One connection to a backend.
final class BackendSession: Party {
  private let connection: SimulatedConnection
  private unowned let backend: SimulatedBackend
  private var parser = HTTPRequestParser()
  private var conduct = Conduct.answers
  /// The request that is under way, or the last one.
  private var request: SimulatedRequest?
  private var body: [UInt8] = []
  private var isBusy = false
  private var hasAnswered = false
  private var isOver = false

  init(_ connection: SimulatedConnection, _ backend: SimulatedBackend) {
    self.connection = connection
    self.backend = backend
  }

  private var ledger: Ledger { backend.world.ledger }
  private var time: Timeline { backend.world.time }

  func received(_ bytes: [UInt8]) {
    if isOver { return }
    parser.append(bytes)
    do {
      while let part = try parser.next() {
        switch part {
        case .head(let head): begin(head)
        case .body(let bytes): body += bytes
        case .end: end()
        }
      }
    } catch {
      ledger.note("a backend got a malformed request: \(error.message)")
    }
  }

  func ended(isRegular: Bool) { leave() }

  func reset() {
    // Part of its answer may have come.
    if hasAnswered, let request { ledger.spoil(request.number) }
    isOver = true
    connection.reset()
  }

  private func leave() {
    if isOver { return }
    isOver = true
    connection.close()
    backend.forget(self)
  }

  private func begin(_ head: HTTPRequestHead) {
    if isBusy { ledger.note("a backend got a request before it answered the one before") }
    (isBusy, hasAnswered, body) = (true, false, [])
    let path = String(decoding: head.target.bytes.dropFirst(), as: UTF8.self)
    request = Int(path).flatMap(ledger.request)
    guard let request else {
      if !path.isEmpty { ledger.note("a backend was asked for \(path)") }
      conduct = .answers
      return
    }
    if head.method != request.method { ledger.note("\(path): a \(head.method)") }
    ledger.saw(request.number)
    conduct = backend.conduct()
    if conduct == .answersEarly { answerLater() }
  }

  private func end() {
    if let request {
      let expected = SimulatedRequest.body(request.number, request.repetitions)
      if String(decoding: body, as: UTF8.self) != expected {
        ledger.note("\(request.number): a backend got another body")
      }
    }
    if conduct != .answersEarly { answerLater() }
  }

  private func answerLater() {
    time.after(backend.takes) { [self] in
      if isOver { return }
      isBusy = false
      answer()
    }
  }

  private func answer() {
    guard let request else {
      // A check.
      send("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
      return leave()
    }
    let isForHEAD = request.method == "HEAD"
    var answer = Answer(
      to: request.number, by: backend.address.text,
      conduct == .saysTooLittle ? 1 : backend.repetitions(), &time.random)
    switch conduct {
    case .answersEarly:
      // The rest of the request would meet the end of the connection, and make it an irregular one.
      if answer.framing == .untilClose { answer.framing = .chunked }
      send(answer.text(isForHEAD))
    case .answers:
      send(answer.text(isForHEAD))
      if answer.framing == .untilClose { leave() }
    case .answersAndLeaves:
      send(answer.text(isForHEAD))
      if answer.framing == .untilClose { return leave() }
      time.after(0...2_000_000) { self.leave() }
    case .leaves: leave()
    case .isSilent: isBusy = true
    case .breaksOff:
      if answer.framing == .untilClose { answer.framing = .chunked }
      let text = answer.text(isForHEAD)
      spoil(request, String(text.prefix(time.random.next(in: 1..<text.utf8.count))))
    case .babbles:
      let nonsense = [
        "SSH-2.0-OpenSSH_9.2\r\n", "HTTP/1.1 200 OK\r\nContent-Length 0\r\n\r\n",
        "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip\r\n\r\nx",
      ]
      // Without a body its length does not matter.
      spoil(request, nonsense[time.random.next(in: 0..<(isForHEAD ? 2 : nonsense.count))])
    case .saysTooMuch:
      answer.framing = .length(announcing: 1)
      spoil(request, answer.text(isForHEAD))
    case .saysTooLittle:
      if answer.framing == .untilClose { answer.framing = .chunked }
      // What follows later is taken for the answer to another request, by any proxy.
      connection.isWhole = true
      send(
        answer.text(isForHEAD) + "HTTP/1.1 200 OK\r\nX-Request: none\r\nContent-Length: 0\r\n\r\n")
    }
  }

  private func send(_ text: String) {
    hasAnswered = true
    connection.send(Array(text.utf8))
  }

  /// After that nobody else may be asked.
  private func spoil(_ request: SimulatedRequest, _ text: String) {
    ledger.spoil(request.number)
    send(text)
    leave()
  }
}

/// A response that says what it answers, and how often its body repeats that.
struct Answer {
  enum Framing: Equatable {
    /// `announcing`: bytes that are not there.
    case length(announcing: Int)
    case chunked
    case untilClose
  }

  private let number: Int
  private let backend: String
  private let repetitions: Int
  private let hasHints: Bool
  var framing: Framing

  init(to number: Int, by backend: String, _ repetitions: Int, _ random: inout SeededGenerator) {
    self.number = number
    self.backend = backend
    self.repetitions = repetitions
    hasHints = random.chance(0.02)
    framing =
      random.chance(0.8) ? .length(announcing: 0) : random.chance(0.7) ? .chunked : .untilClose
  }

  func text(_ isForHEAD: Bool) -> String {
    let body = SimulatedRequest.body(number, repetitions)
    var text = hasHints ? "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" : ""
    text += "HTTP/1.1 200 OK\r\nX-Request: \(number)\r\nX-Backend: \(backend)\r\n"
    text += "X-Repetitions: \(repetitions)\r\n"
    switch framing {
    case .length(let more):
      text += "Content-Length: \(body.utf8.count + more)\r\n\r\n"
      return isForHEAD ? text : text + body
    case .chunked:
      text += "Transfer-Encoding: chunked\r\n\r\n"
      if isForHEAD { return text }
      if !body.isEmpty { text += String(body.utf8.count, radix: 16) + "\r\n" + body + "\r\n" }
      return text + "0\r\n\r\n"
    case .untilClose:
      text += "Connection: close\r\n\r\n"
      return isForHEAD ? text : text + body
    }
  }
}
