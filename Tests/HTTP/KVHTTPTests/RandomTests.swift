import KVBasics
import Testing

@testable import KVHTTP

/// Messages in any pieces, and messages with mistakes.
struct RandomTests {
  static let requests = [
    "GET /a/../b%20c?d=e+f&g HTTP/1.1\r\nHost: a:80\r\nAccept: text/*;q=0.5, */*\r\n\r\n",
    "PUT /v1/kv/k HTTP/1.1\r\nhost: a\r\nContent-Length: 5\r\nIf-Match: \"7\", W/\"8\"\r\n\r\nhello",
    "POST http://b/?x HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nExpect: 100-continue\r\n"
      + "Connection: X-Y, keep-alive\r\nX-Y: 1\r\n\r\n5;a=\"b\"\r\nhello\r\n00c\r\n, big\r\nworld\r\n"
      + "0\r\nSum: 1\r\n\r\n",
    "\r\nGET / HTTP/1.0\nConnection: keep-alive\n\n",
  ].map { Array($0.utf8) }

  static let responses = [
    "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 5\r\nA : b\r\n c\r\n\r\nhello",
    "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\nSum: 1\r\n\r\n",
    "HTTP/1.1 304 Not Modified\r\nETag: \"1\"\r\nContent-Length: 9\r\n\r\n",
    "HTTP/1.0 200 OK\r\nServer: x\r\n\r\nuntil the end",
  ].map { Array($0.utf8) }

  @Test func everyCutGivesTheSame() {
    let requests = Array(Self.requests.joined())
    let whole = Parsed<HTTPRequestHead>([requests])
    #expect(whole.messages.count == 4 && whole.isComplete)
    let responses = Array(Self.responses.joined())
    let wholeResponses = Parsed<HTTPResponseHead>([responses], isFinished: true)
    #expect(wholeResponses.messages.count == 5 && wholeResponses.failure == nil)
    for cut in 1..<requests.count {
      let pieces = [Array(requests[..<cut]), Array(requests[cut...])]
      #expect(Parsed<HTTPRequestHead>(pieces) == whole, "cut at \(cut)")
    }
    for cut in 1..<responses.count {
      let pieces = [Array(responses[..<cut]), Array(responses[cut...])]
      #expect(Parsed<HTTPResponseHead>(pieces, isFinished: true) == wholeResponses, "cut at \(cut)")
    }
    #expect(Parsed<HTTPRequestHead>(requests.map { [$0] }) == whole)
    #expect(Parsed<HTTPResponseHead>(responses.map { [$0] }, isFinished: true) == wholeResponses)
  }

  /// If each byte cost a look at those before it, this would take minutes.
  @Test func singleBytesCostNoMore() {
    let field = "A: " + String(repeating: "b", count: 30_000) + "\r\n"
    let head = "GET / HTTP/1.1\r\nHost: a\r\n" + field + "\r\n"
    let parsed = Parsed<HTTPRequestHead>(Array((head + head).utf8).map { [$0] })
    #expect(parsed.messages.count == 2 && parsed.isComplete)
    let folds = "HTTP/1.1 204\r\nA: b\r\n" + String(repeating: " c\r\n", count: 8_000) + "\r\n"
    #expect(Parsed<HTTPResponseHead>(folds).isComplete)
  }

  @Test(arguments: 1...2)
  func mistakesAreBorne(seed: UInt64) throws {
    var random = SeededGenerator(seed: seed)
    var codes: Set<String> = []
    for number in 0..<250 {
      let place = "seed \(seed), input \(number)"
      let request = Self.changed(Self.requests, &random)
      let requests = Parsed<HTTPRequestHead>([request])
      #expect(Parsed<HTTPRequestHead>(Self.pieces(request, &random)) == requests, "\(place)")
      for message in requests.messages where message.isComplete { try Self.passOn(message, place) }

      let response = Self.changed(Self.responses, &random)
      let responses = Parsed<HTTPResponseHead>([response], isFinished: true)
      let inPieces = Parsed<HTTPResponseHead>(Self.pieces(response, &random), isFinished: true)
      #expect(inPieces == responses, "\(place)")
      for message in responses.messages where message.isComplete { try Self.passOn(message, place) }
      codes.formUnion([requests.failure?.code, responses.failure?.code].compactMap(\.self))
    }
    // What is never tried is not tested.
    #expect(codes.count > 8, "\(codes)")
  }

  /// Whatever is taken for a request is the same request for the next server, and the helpers bear
  /// its fields.
  private static func passOn(_ message: Message<HTTPRequestHead>, _ place: String) throws {
    var head = message.head
    _ = try? head.target.route()
    _ = try? head.target.parameters()
    _ = try? head.fields.entityTags("If-Match")
    _ = head.fields.preferredMediaType(of: ["text/plain"])
    head.target = head.target.originForm(for: head.method)
    head.fields.removeConnectionFields()
    if !head.fields.contains("Host") { try head.fields.set("Host", "a") }
    var writer = HTTPWriter()
    writer.begin(head, fields: head.fields)
    let read = try written(message, &writer, place) { Parsed<HTTPRequestHead>([$0]) }
    #expect(read.method == head.method && read.target == head.target, "\(place)")
    #expect(read.framing == head.framing, "\(place)")
  }

  /// The same for responses; one that ends with the connection goes on in chunks.
  private static func passOn(_ message: Message<HTTPResponseHead>, _ place: String) throws {
    var head = message.head
    head.fields.removeConnectionFields()
    head.framing = head.framing.inResponse(to: .http11)
    var writer = HTTPWriter()
    writer.write(head)
    let read = try written(message, &writer, place) { Parsed<HTTPResponseHead>([$0]) }
    #expect(read.status == head.status && read.framing == head.framing, "\(place)")
  }

  /// Writes the rest of a message, and gives its head as the next server reads it.
  private static func written<Head>(
    _ message: Message<Head>, _ writer: inout HTTPWriter, _ place: String,
    read: ([UInt8]) -> Parsed<Head>
  ) throws -> Head {
    writer.write(body: message.body)
    var trailers = message.trailers ?? HTTPFields()
    writer.end(trailers: trailers)
    // Another length is not passed on.
    for name in ["Content-Length", "Transfer-Encoding"] { trailers.remove(name) }
    let parsed = read(writer.takeBytes())
    let next = try #require(
      parsed.messages.first, "\(place): \(String(describing: parsed.failure))")
    #expect(parsed.messages.count == 1 && parsed.isComplete, "\(place)")
    #expect(next.body == message.body && next.trailers == trailers, "\(place)")
    return next.head
  }

  /// One or two messages with up to three changes.
  private static func changed(_ messages: [[UInt8]], _ random: inout SeededGenerator) -> [UInt8] {
    var bytes = messages[random.next(in: 0..<messages.count)]
    if random.chance(0.5) { bytes += messages[random.next(in: 0..<messages.count)] }
    for _ in 0..<random.next(in: 0...3) where !bytes.isEmpty {
      let place = random.next(in: 0..<bytes.count)
      let end = min(bytes.count, place + random.next(in: 1...12))
      switch random.next(in: 0..<6) {
      case 0: bytes[place] ^= 1 << UInt8(random.next(in: 0..<8))
      case 1: bytes[place] = UInt8(random.next(in: 0...255))
      case 2: bytes.removeSubrange(place..<end)
      case 3: bytes.insert(contentsOf: Array(bytes[place..<end]), at: place)
      case 4: bytes.removeSubrange(place...)
      default:
        let token = tokens[random.next(in: 0..<tokens.count)]
        // Mostly between two lines, where a field may stand.
        let line = bytes[place...].firstIndex(of: 0x0A).map { $0 + 1 } ?? place
        bytes.insert(contentsOf: token, at: random.chance(0.7) ? line : place)
      }
    }
    return bytes
  }

  private static let tokens = [
    "\r\n", "\n", "\r", "\0", " ", "\t", ":", ",", "%", "0\r\n", "ffffffffffffffff\r\n", "-1",
    "99999999999999999999", "Content-Length: 5\r\n", "Content-Length: 6\r\n", "Host: b\r\n",
    "Transfer-Encoding: chunked\r\n", "Transfer-Encoding: gzip\r\n", "Connection: close, host\r\n",
    "Connection: content-length, expect\r\n", "Expect: x\r\n", " folded\r\n", "HTTP/1.0", "TRACE ",
  ].map { Array($0.utf8) }

  private static func pieces(_ bytes: [UInt8], _ random: inout SeededGenerator) -> [[UInt8]] {
    var pieces: [[UInt8]] = []
    var start = 0
    while start < bytes.count {
      let end = min(bytes.count, start + random.next(in: 1...(random.chance(0.5) ? 3 : 60)))
      pieces.append(Array(bytes[start..<end]))
      start = end
    }
    return pieces
  }
}
