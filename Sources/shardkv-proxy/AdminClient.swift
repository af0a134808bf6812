import KVBasics
import KVDaemon
import KVEventLoop
import KVHTTP
import KVJSON
import KVLinks

/// One request to the admin port of a running proxy.
struct AdminClient {
  /// `HOST:PORT`
  let address: String
  let token: [UInt8]?

  private static let patience: UInt64 = 10_000 * nanosecondsPerMillisecond

  /// Returns the body of the response. Throws with the proxy's refusal, or with the reason why
  /// there is no response.
  func ask(_ method: String, _ path: String, _ body: String = "") throws(Failure) -> [UInt8] {
    let loop = Loop()
    let id = ConnectionID(.http, 1)
    // With relay, the end of the input does not close the connection: some responses end that way.
    loop.relay(at: .http)
    loop.perform([.connect(id, address), .send(id, request(method, path, body))])
    loop.flush()
    var parser = HTTPResponseParser()
    var answer: [UInt8] = []
    var status = 0
    let end = Loop.now().monotonic + Self.patience
    while Loop.now().monotonic < end {
      var links: [LinkInput] = []
      loop.poll(until: end, into: &links)
      loop.flush()
      for link in links {
        switch link {
        case .received(_, let bytes): parser.append(bytes)
        case .finished: parser.finish()
        case .closed(_, let reason, _): throw noAnswer(reason)
        default: break
        }
      }
      var isComplete = false
      do throws(HTTPError) {
        while let part = try parser.next() {
          switch part {
          case .head(let head): status = head.status
          case .body(let bytes): answer += bytes
          case .end: isComplete = true
          }
        }
      } catch {
        throw noAnswer(error.message)
      }
      if isComplete { return try accept(status, answer) }
    }
    throw noAnswer("no response within 10 seconds")
  }

  private func request(_ method: String, _ path: String, _ body: String) -> [UInt8] {
    var lines = [
      "\(method) \(path) HTTP/1.1", "Host: \(address)", "Connection: close",
      "Content-Length: \(body.utf8.count)",
    ]
    if let token { lines.append("Authorization: Bearer \(String(decoding: token, as: UTF8.self))") }
    return Array((lines.joined(separator: "\r\n") + "\r\n\r\n" + body).utf8)
  }

  private func accept(_ status: Int, _ answer: [UInt8]) throws(Failure) -> [UInt8] {
    if 200..<300 ~= status { return answer }
    let fields = JSON(parsing: answer) ?? .null
    let message = fields["error"]?["message"]?.scalarText ?? fields["message"]?.scalarText
    throw Failure(
      status == 401 || status == 403 ? .configuration : .usage,
      message ?? "\(address) answers with status \(status)")
  }

  private func noAnswer(_ reason: String) -> Failure {
    Failure(
      .temporary,
      "no proxy answers at the admin port \(address): \(reason). Name its admin port with --admin "
        + "HOST:PORT")
  }
}
