import KVBasics
import KVHTTP

/// How a client behaves.
struct ClientHabits {
  /// Requests that it sends without waiting for answers.
  var atOnce = 1
  /// Nanoseconds between an answer and the next request.
  var pause = 0...100_000
  /// Nanoseconds between the two parts in which it sends; 0: all at once.
  var sendingPause = 0
  /// Nanoseconds between two reads.
  var readingPause = 0
  /// How often it goes while it waits.
  var leaving = 0.0
  /// Speaks HTTP/1.0.
  var isOld = false
  /// Ends its half of the connection behind its last request.
  var finishes = false
}

/// A client that sends its requests one after the other, over one connection while that lasts, and
/// holds what it gets against what it asked for.
final class SimulatedClient: Party {
  private struct Response {
    var backend: String?
    var status = 0
    var repetitions = 0
    var body: [UInt8] = []
  }

  private let address: String
  private unowned let world: World
  private let habits: ClientHabits
  /// The next at the end.
  private var todo: [SimulatedRequest] = []
  private var isBusy = false {
    didSet { if isBusy != oldValue { world.busyClients += isBusy ? 1 : -1 } }
  }

  private var connection: SimulatedConnection?
  private var asked: [SimulatedRequest] = []
  private var parser = HTTPResponseParser()
  private var response: Response?
  /// The proxy said that the connection ends after this response.
  private var isLast = false
  /// Tells connections apart in what was planned for one.
  private var connections = 0

  init(_ address: String, _ world: World, _ habits: ClientHabits) {
    self.address = address
    self.world = world
    self.habits = habits
  }

  private var ledger: Ledger { world.ledger }
  private var time: Timeline { world.time }

  func ask(_ requests: [SimulatedRequest]) {
    todo = requests.reversed() + todo
    if isBusy { return }
    isBusy = true
    goOnLater()
  }

  /// Closes the connection that it keeps.
  func close() {
    connection?.close()
    connection = nil
  }

  private func goOnLater() { time.after(habits.pause) { self.goOn() } }

  private func goOn() {
    guard asked.isEmpty else { return }
    guard !todo.isEmpty else {
      isBusy = false
      return
    }
    let connection = self.connection ?? connect()
    for _ in 0..<min(habits.atOnce, todo.count) {
      if let next = todo.popLast() { asked.append(next) }
    }
    parser.isForHEAD = asked[0].method == "HEAD"
    send(asked.map(text).joined(), on: connection)
    if time.random.chance(habits.leaving) {
      let current = connections
      time.after(0...3_000_000) { if self.connections == current { self.leave() } }
    }
  }

  private func connect() -> SimulatedConnection {
    (parser, response, isLast) = (HTTPResponseParser(), nil, false)
    connections += 1
    let workers = world.workers.filter { !$0.isDraining }
    let worker = workers[time.random.next(in: workers.indices)]
    let connection = worker.accept(self, from: address)
    connection.readingPause = habits.readingPause
    self.connection = connection
    return connection
  }

  private func text(_ request: SimulatedRequest) -> String {
    var text = "\(request.method) /\(request.number) HTTP/1.\(habits.isOld ? 0 : 1)\r\nHost: a\r\n"
    if !["PUT", "POST", "PATCH"].contains(request.method) { return text + "\r\n" }
    let body = SimulatedRequest.body(request.number, request.repetitions)
    if habits.isOld || request.number % 2 == 0 {
      return text + "Content-Length: \(body.utf8.count)\r\n\r\n" + body
    }
    text += "Transfer-Encoding: chunked\r\n\r\n"
    if !body.isEmpty { text += String(body.utf8.count, radix: 16) + "\r\n" + body + "\r\n" }
    return text + "0\r\n\r\n"
  }

  private func send(_ text: String, on connection: SimulatedConnection) {
    let bytes = Array(text.utf8)
    let isEnd = habits.finishes && todo.isEmpty
    guard habits.sendingPause > 0 else {
      connection.send(bytes)
      if isEnd { connection.finish() }
      return
    }
    let cut = time.random.next(in: 1..<bytes.count)
    connection.send(Array(bytes[..<cut]))
    time.after(0...habits.sendingPause) {
      connection.send(Array(bytes[cut...]))
      if isEnd { connection.finish() }
    }
  }

  /// Goes without its answers, and on with other requests.
  private func leave() {
    guard let connection, !asked.isEmpty else { return }
    for request in asked { ledger.settle(request.number, .left) }
    asked = []
    if time.random.chance(0.5) { connection.close() } else { connection.reset() }
    self.connection = nil
    goOnLater()
  }

  // Responses.

  func received(_ bytes: [UInt8]) {
    parser.append(bytes)
    if let problem = read() { ledger.note("a client got a malformed response: \(problem)") }
  }

  private func read() -> String? {
    do {
      while let part = try parser.next() {
        switch part {
        case .head(let head): if !head.isInterim { begin(head) }
        case .body(let bytes): response?.body += bytes
        case .end: end()
        }
      }
      return nil
    } catch {
      return error.message
    }
  }

  private func begin(_ head: HTTPResponseHead) {
    guard let request = asked.first else { return ledger.note("an answer that nobody asked for") }
    var response = Response()
    response.status = head.status
    response.backend = head.fields["X-Backend"]
    response.repetitions = head.fields["X-Repetitions"].flatMap(Int.init) ?? 0
    isLast = !head.keepsAlive
    if response.backend != nil, head.fields["X-Request"] != "\(request.number)" {
      ledger.note("\(request.number): got the answer to \(head.fields["X-Request"] ?? "nothing")")
    }
    self.response = response
  }

  private func end() {
    guard let response, !asked.isEmpty else { return }
    self.response = nil
    let request = asked.removeFirst()
    parser.isForHEAD = asked.first?.method == "HEAD"
    guard let backend = response.backend else {
      ledger.settle(request.number, .refused(response.status))
      return goOnAfterAnswer()
    }
    let expected =
      request.method == "HEAD"
      ? "" : SimulatedRequest.body(request.number, response.repetitions)
    if String(decoding: response.body, as: UTF8.self) != expected {
      ledger.note("\(request.number): another body than the backend sent")
    }
    ledger.settle(request.number, .answered(by: backend))
    goOnAfterAnswer()
  }

  private func goOnAfterAnswer() { if asked.isEmpty, !isLast { goOnLater() } }

  func ended(isRegular: Bool) {
    if isRegular {
      parser.finish()
      // Whatever has no end now is broken off, which the response that is left tells.
      _ = read()
    }
    if let request = asked.first {
      if response != nil || !isRegular {
        asked.removeFirst()
        ledger.settle(request.number, .brokenOff)
      } else if !isLast {
        ledger.note("\(request.number): the connection ended without an answer")
      }
    }
    // What stood behind the last answer can be asked again.
    for request in asked where ledger.wasSeen(request.number) {
      ledger.note("\(request.number): a backend has seen what the proxy did not take")
    }
    todo += asked.reversed()
    asked = []
    close()
    goOnLater()
  }
}
