import KVBasics
import KVClerk
import KVHTTP
import KVLinks
import KVShardMap
import KVWire
import Testing

@testable import KVHTTPAPI

/// Requests with mistakes, in any pieces, of clients that come and go.
struct RandomTests {
  private static let requests = [
    "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n",
    "HEAD /readyz?verbose HTTP/1.1\r\nHost: [::1]:1\r\nConnection: keep-alive\r\n\r\n",
    "GET /status?pretty HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
    "GET /health HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Basic YTpi\r\n\r\n",
    "GET /metrics HTTP/1.1\r\nHost: localhost\r\nAccept: text/plain;q=0.5, */*\r\n\r\n",
    "GET /v1/kv/a%00 HTTP/1.1\r\nHost: localhost\r\nIf-None-Match: \"7-0\", W/\"8\"\r\n\r\n",
    "PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost\r\n"
      + "Content-Length: 5\r\nExpect: 100-continue\r\n\r\nhello",
    "PUT /v1/kv/b HTTP/1.1\r\nHost: localhost\r\nIf-None-Match: *\r\n"
      + "Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n",
    "DELETE /v1/kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n",
    "POST /v1/transactions HTTP/1.1\r\nHost: localhost\r\nContent-Length: 23\r\n\r\n"
      + #"{"do":[["INCR", "a,]"]]}"#,
  ].map { Array($0.utf8) }

  @Test(arguments: 1...2)
  func anyBytesAreBorne(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    var port = Port { $0.clients.table.inputTotalMax = 4_000 }
    var open: [ConnectionID] = []
    var statuses: Set<Int> = []
    for _ in 0..<1_200 {
      if open.isEmpty || random.chance(0.05) { open.append(port.connect()) }
      let connection = open[random.next(in: 0..<open.count)]
      var request = Self.requests[random.next(in: 0..<Self.requests.count)]
      if random.chance(0.4) { change(&request, &random) }
      let end = request.lastIndex(of: 0x0A).map { $0 + 1 } ?? 0
      let cut = random.chance(0.3) ? end : random.next(in: 0...request.count)
      port.turn([.received(connection, Array(request[..<cut]))])
      port.turn([.received(connection, Array(request[cut...]))])
      if random.chance(0.05) { port.turn([.congested(connection, random.chance(0.3))]) }
      if random.chance(0.03) { port.turn([.finished(connection)]) }
      if random.chance(0.03) {
        port.turn([.closed(connection, reason: "reset")])
        open.removeAll { $0 == connection }
      }
      if random.chance(0.7) { port.finish(outcome(&random)) }
      if random.chance(0.5), let read = port.reads.popLast() {
        port.front.confirmed(read, .enough, leader: nil, port.status, &port.clerk)
      }
      if random.chance(0.1) { port.pass(milliseconds: UInt64(random.next(in: 1...15_000))) }
      for connection in open { statuses.formUnion(port.responses(on: connection).map(\.status)) }
      open.removeAll { port.closed.contains($0) }
    }
    // What is never tried is not tested.
    #expect(statuses.isSuperset(of: [100, 200, 400, 403, 404, 408, 421]), "\(statuses)")
    // In the end nothing is left of anybody.
    while !port.front.questions.isEmpty { port.finish(.reply(.noKey)) }
    port.turn(open.map { .closed($0, reason: "reset") })
    #expect(port.front.port.heldBytes == 0 && !port.front.isBusy && port.front.deadline == .max)
  }

  private func outcome(_ random: inout SeededGenerator) -> ClerkOutcome {
    let replies: [Reply.Body] = [
      .value([1], version: 7), .noKey, .written(.written(version: 1)), .written(.missing),
      .written(.compareFailed), .status(Port.healthyStatus),
      .redis(TransactAnswer.applied(1).encoded()), .redis([]),
    ]
    return .reply(replies[random.next(in: 0..<replies.count)])
  }

  private func change(_ bytes: inout [UInt8], _ random: inout SeededGenerator) {
    let place = random.next(in: 0..<bytes.count)
    let end = min(bytes.count, place + random.next(in: 1...12))
    switch random.next(in: 0..<5) {
    case 0: bytes[place] = UInt8(random.next(in: 0...255))
    case 1: bytes.removeSubrange(place..<end)
    case 2: bytes.insert(contentsOf: Array(bytes[place..<end]), at: place)
    case 3: bytes.removeSubrange(place...)
    default:
      // Between two lines, where a field may stand.
      let line = bytes.firstIndex(of: 0x0A).map { $0 + 1 } ?? place
      bytes.insert(contentsOf: Self.fields[random.next(in: 0..<Self.fields.count)], at: line)
    }
  }

  private static let fields = [
    "Host: a\r\n", "Origin: null\r\n", "Content-Length: 99999999999999999999\r\n",
    "If-Match: *\r\n", "Content-Length: 3\r\n", "Connection: close\r\n",
    "Authorization: Basic \r\n", "\r\n", "\0",
    "Expect: x\r\n", "Content-Range: x\r\n", "Accept: \r\n",
  ].map { Array($0.utf8) }
}
