import KVAccess
import KVBasics
import KVClerk
import KVHTTP
import KVJSON
import KVLinks
import KVShardMap
import KVWire
import Testing

@testable import KVHTTPAPI

/// `/v1/transactions`, and keys with a time to live.
struct TransactionRouteTests {
  private static let body =
    #"{"if":[{"key":"stock","revision":"88"},{"key":"a","absent":true},{"key":"b","value":"x"}],"#
    + #""do":[["SET","stock","2"]]}"#

  private static func bytes(_ words: String...) -> [[UInt8]] { words.map { Array($0.utf8) } }

  /// One request, and its response when the cluster has answered so.
  private func ask(
    _ line: String, _ fields: [String] = [], _ body: String, then outcome: ClerkOutcome
  ) -> (operation: ClerkOperation?, answer: Answer) {
    var port = Port()
    let connection = port.connect()
    let head =
      ["\(line) HTTP/1.1", "Host: localhost", "Content-Length: \(body.utf8.count)"] + fields
    port.send(head.joined(separator: "\r\n") + "\r\n\r\n" + body, on: connection)
    let operation = port.operations.first
    port.finish(outcome)
    return (operation, port.responses(on: connection).first ?? Answer())
  }

  private func reply(_ answer: TransactAnswer) -> ClerkOutcome { .reply(.redis(answer.encoded())) }

  private func request(_ body: String) throws -> TransactRequest {
    try TransactionRequest.request(Array(body.utf8))
  }

  @Test func commandsAreCarriedOutIfConditionsHold() {
    let (operation, answer) = ask(
      "POST /v1/transactions", [], Self.body, then: reply(.applied(90)))
    let expected = TransactRequest(
      conditions: [
        KeyCondition(key: Array("stock".utf8), .revision(88)),
        KeyCondition(key: [0x61], .absent), KeyCondition(key: [0x62], .value([0x78])),
      ], commands: [Self.bytes("SET", "stock", "2")])
    #expect(operation == .transact(nil, expected))
    #expect(answer.status == 200 && answer.text == #"{"revision":"90"}"#)
    #expect(answer["X-Shardkv-Revision"] == "90" && answer["Content-Type"] == "application/json")
  }

  @Test func aConditionThatDoesNotHoldShowsWhatWasFound() {
    let found = [
      FoundKey(key: Array("stock".utf8), value: [0xFF], version: 3, revision: 89),
      FoundKey(key: [0x61], value: nil, version: 0, revision: 0),
    ]
    let answer = ask("POST /v1/transactions", [], Self.body, then: reply(.refused(found))).answer
    #expect(answer.status == 409)
    #expect(
      answer.text
        == #"{"error":{"code":"conditionFailed","message":"a condition does not hold: nothing was "#
        + #"changed"},"found":[{"key":"stock","value":{"b64":"/w=="},"version":"3","#
        + #""revision":"89"},{"key":"a","absent":true}]}"#)
  }

  @Test func failuresSayWhatHappened() {
    func code(_ outcome: ClerkOutcome) -> String {
      let answer = ask("POST /v1/transactions", [], Self.body, then: outcome).answer
      return "\(answer.status) \(answer.code ?? "")"
    }
    func failed(_ code: ClerkError.Code, _ isUnknown: Bool, _ needsUpgrade: Bool) -> ClerkOutcome {
      .failed(
        ClerkError(
          code: code, message: "why", endpoint: nil, attempts: 1, mayHaveBeenApplied: isUnknown,
          reason: needsUpgrade ? .upgradeNeeded : nil))
    }
    #expect(code(reply(.failed(Array("ERR no integer".utf8)))) == "400 commandFailed")
    #expect(code(failed(.invalid, false, true)) == "501 needsUpgrade")
    #expect(code(failed(.invalid, false, false)) == "400 invalid")
    #expect(code(failed(.outcomeUnknown, true, false)) == "504 outcomeUnknown")
    #expect(code(failed(.unavailable, false, false)) == "503 unavailable")
    #expect(code(.reply(.noKey)) == "500 badAnswer")
  }

  @Test func numbersAndBytesAreAcceptedAsPeopleWriteThem() throws {
    let read = try request(
      #" { "do" : [ [ "INCRBY" , "a,\"]b" , -1 ] , ["SET", {"b64":"/w=="}, ""]],"#
        + "\n" + #""if":[ {"revision":7, "key":"ü\n"} ] } "#)
    #expect(
      read.commands == [Self.bytes("INCRBY", #"a,"]b"#, "-1"), [Array("SET".utf8), [255], []]])
    #expect(read.conditions == [KeyCondition(key: Array("ü\n".utf8), .revision(7))])
    #expect(try request(#"{"if":[],"do":[["DEL","a"]]}"#).conditions.isEmpty)
  }

  @Test(arguments: [
    ("", "invalid JSON"), ("[]", "invalid JSON"), (#"{"do":[["DEL","a"]]"#, "invalid JSON"),
    ("{}", "no commands"), (#"{"do":[]}"#, "no commands"), (#"{"do":{}}"#, "not a list"),
    (#"{"do":[["DEL","a"]],"iff":[]}"#, "unknown field iff"),
    (#"{"do":[["DEL","a"]],"do":[["DEL","b"]]}"#, "duplicate"),
    (#"{"do":["DEL a"]}"#, "command 1 is not a list"), (#"{"do":[[]]}"#, "command 1 is not a list"),
    (#"{"do":[["DEL",null]]}"#, "command 1 is not a list"),
    (#"{"do":[["DEL","a"],["SETT","a","b"]]}"#, "command 2 is unknown"),
    (#"{"do":[["SET","a"]]}"#, "arguments"), (#"{"do":[["PING"]]}"#, "not about keys"),
    (#"{"do":[["GET","a"]]}"#, "only reads"),
    (#"{"if":[{"key":"a"}],"do":[["DEL","a"]]}"#, "condition 1 needs"),
    (#"{"if":[{"key":"a","absent":true,"value":"b"}],"do":[["DEL","a"]]}"#, "condition 1 needs"),
    (#"{"if":[{"key":"a","key":"b"}],"do":[["DEL","a"]]}"#, "condition 1 needs"),
    (#"{"if":[{"key":"a","version":1}],"do":[["DEL","a"]]}"#, "condition 1 needs"),
    (#"{"if":["a"],"do":[["DEL","a"]]}"#, "condition 1 needs"),
    (#"{"if":[{"key":"a","absent":false}],"do":[["DEL","a"]]}"#, "absent can only be true"),
    (#"{"if":[{"key":"a","revision":"-1"}],"do":[["DEL","a"]]}"#, "not a whole number"),
    (#"{"if":[{"key":"a","value":["b"]}],"do":[["DEL","a"]]}"#, "neither a string"),
  ])
  func mistakesAreNamed(body: String, message: String) {
    var port = Port()
    let answer = port.ask("POST /v1/transactions", "X: \(body.utf8.count)", body: body)
    #expect(answer.status == 400 && answer.code == "badTransaction")
    #expect(answer.text.contains(message), "\(answer.text)")
    #expect(port.operations.isEmpty)
  }

  /// Whatever is damaged, there is an error or a request that a client could have meant.
  @Test(arguments: 1...4 as ClosedRange<UInt64>)
  func damagedBodiesAreBorne(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    let pieces = [#"""#, "[", "]", "{", "}", ",", ":", "\\", #"{"b64":"/w=="}"#, "1", " ", "\u{0}"]
    var outcomes: Set<Bool> = []
    for _ in 0..<5_000 {
      var body = Array(Self.body.utf8)
      for _ in 0..<random.next(in: 1...3) where !body.isEmpty {
        let place = random.next(in: 0..<body.count)
        let end = min(body.count, place + random.next(in: 0...8))
        let piece = pieces[random.next(in: 0..<pieces.count)]
        body.replaceSubrange(place..<end, with: random.chance(0.5) ? Array(piece.utf8) : [])
      }
      let request = try? TransactionRequest.request(body)
      outcomes.insert(request != nil)
      if let request {
        #expect(!request.commands.isEmpty && request.commands.allSatisfy { $0.count > 1 })
      }
    }
    #expect(outcomes.count == 2)
  }

  @Test func onlyThoseWhoMayWriteAreServed() {
    var open = Port()
    let foreign = open.ask(
      "POST /v1/transactions", "Origin: http://evil.example", body: Self.body)
    #expect(foreign.status == 403 && foreign.code == "foreignOrigin")
    #expect(open.ask("GET /v1/transactions").status == 405)
    open.turn([.accepted(ConnectionID(.http, 900), from: "10.0.0.9:5000")])
    open.send(
      "POST /v1/transactions HTTP/1.1\r\nHost: localhost\r\nContent-Length: \(Self.body.utf8.count)"
        + "\r\n\r\n\(Self.body)", on: ConnectionID(.http, 900))
    #expect(open.responses(on: ConnectionID(.http, 900)).first?.code == "passwordNeeded")
    var port = Port {
      $0.accounts.users = [
        User(name: Array("ada".utf8), passwords: [PasswordHash(of: Array("a".utf8))], right: .read)
      ]
    }
    let login = "Authorization: Basic \(Base64.text(Array("ada:a".utf8)))"
    #expect(port.ask("POST /v1/transactions", body: Self.body).status == 401)
    #expect(port.ask("POST /v1/transactions", login, body: Self.body).code == "notAllowed")
    #expect(open.operations.isEmpty && port.operations.isEmpty)
  }

  // Keys with a time to live.

  @Test func aValueIsPutWithATimeToLive() {
    let (operation, answer) = ask("PUT /v1/kv/a?ttl=10s", [], "x", then: reply(.applied(4)))
    let command = Self.bytes("SET", "a", "x", "PX", "10000")
    #expect(operation == .transact(nil, TransactRequest(commands: [command], answersVersion: true)))
    #expect(answer.status == 204 && answer["X-Shardkv-Version"] == "4")

    let new = ask(
      "PUT /v1/kv/a?ttl=10s", ["If-None-Match: *"], "x", then: reply(.applied(91)))
    let absent = [KeyCondition(key: [0x61], .absent)]
    #expect(
      new.operation == .transact(nil, TransactRequest(conditions: absent, commands: [command])))
    #expect(new.answer.status == 201 && new.answer["X-Shardkv-Version"] == "1")
    #expect(new.answer["X-Shardkv-Revision"] == "91")
    let exists = reply(.refused([FoundKey(key: [0x61], value: [], version: 1, revision: 2)]))
    let refused = ask("PUT /v1/kv/a?ttl=1h", ["If-None-Match: *"], "x", then: exists).answer
    #expect(refused.status == 412 && refused.code == "keyExists")
  }

  @Test(arguments: [
    "", "10", "0s", "-1s", "1.5s", "s", "10 s", "99999999999999999999s", "9999999999999999h",
  ])
  func aTimeWithoutSenseIsRefused(text: String) {
    var port = Port()
    let target = text.replacing(" ", with: "%20")
    #expect(port.ask("PUT /v1/kv/a?ttl=\(target)", body: "x").code == "badTime")
    #expect(port.operations.isEmpty)
  }

  @Test func aValueComesWithItsRevision() {
    let value = ClerkOutcome.reply(.value([1], version: 7, revision: 88))
    #expect(ask("GET /v1/kv/a", [], "", then: value).answer["X-Shardkv-Revision"] == "88")
    let unknown = ClerkOutcome.reply(.value([1], version: 7))
    #expect(ask("GET /v1/kv/a", [], "", then: unknown).answer["X-Shardkv-Revision"] == nil)
  }
}
