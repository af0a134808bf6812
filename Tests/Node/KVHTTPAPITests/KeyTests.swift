import KVClerk
import KVHTTP
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire
import ShardKV
import Testing

@testable import KVHTTPAPI

/// Keys under `/v1/kv/`.
struct KeyTests {
  /// One request, and what it is answered when the clerk has that outcome.
  private func ask(
    _ line: String, _ fields: [String] = [], body: String? = nil, then outcome: ClerkOutcome
  ) -> (operation: ClerkOperation?, answer: Answer) {
    var port = Port()
    let connection = port.connect()
    let length = body.map { ["Content-Length: \($0.utf8.count)"] } ?? []
    let head = ["\(line) HTTP/1.1", "Host: localhost"] + fields + length
    port.send(head.joined(separator: "\r\n") + "\r\n\r\n" + (body ?? ""), on: connection)
    let operation = port.operations.first
    port.finish(outcome)
    let answers = port.responses(on: connection, isForHEAD: line.hasPrefix("HEAD"))
    return (operation, answers.first ?? Answer())
  }

  private func failure(_ code: ClerkError.Code, _ mayHaveBeenApplied: Bool = false) -> ClerkOutcome
  {
    .failed(
      ClerkError(
        code: code, message: "it says why", endpoint: nil, attempts: 1,
        mayHaveBeenApplied: mayHaveBeenApplied))
  }

  @Test func aValueComesWithItsVersion() {
    let (operation, answer) = ask("GET /v1/kv/a", then: .reply(.value([0, 255], version: 7)))
    #expect(operation == .get(key: [0x61]))
    #expect(answer.status == 200 && answer.body == [0, 255])
    #expect(answer["X-Shardkv-Version"] == "7" && answer["ETag"]?.hasPrefix("\"7-") == true)
    #expect(answer["Content-Type"] == "application/octet-stream")
    #expect(answer["X-Content-Type-Options"] == "nosniff")
  }

  @Test func headTellsOfAValueWithoutIt() {
    let answer = ask("HEAD /v1/kv/a", then: .reply(.value([1, 2, 3], version: 7))).answer
    #expect(answer.status == 200 && answer.body.isEmpty && answer["Content-Length"] == "3")
  }

  @Test func aKeyMayHaveAnyBytes() {
    let operation = ask("GET /v1/kv/a%2F..%00%ff/%3F?x", then: .reply(.noKey)).operation
    #expect(operation == .get(key: Array("a/..".utf8) + [0, 255] + Array("/?".utf8)))
  }

  @Test func anAbsentKeyIs404() {
    #expect(ask("GET /v1/kv/a", then: .reply(.noKey)).answer.code == "noKey")
    #expect(ask("DELETE /v1/kv/a", then: .reply(.written(.missing))).answer.status == 404)
  }

  @Test func aValueIsPutAndDeleted() {
    let new = ask("PUT /v1/kv/a", body: "hello", then: .reply(.written(.written(version: 1))))
    #expect(new.operation == .write(key: [0x61], .put(value: Array("hello".utf8))))
    #expect(new.answer.status == 201 && new.answer["X-Shardkv-Version"] == "1")
    let changed = ask("PUT /v1/kv/a", body: "", then: .reply(.written(.written(version: 2)))).answer
    #expect(changed.status == 204 && changed["X-Shardkv-Version"] == "2")
    let deleted = ask("DELETE /v1/kv/a", then: .reply(.written(.written(version: 0))))
    #expect(deleted.operation == .write(key: [0x61], .delete) && deleted.answer.status == 204)
  }

  @Test func aKeyIsCreatedOnce() {
    let fields = ["If-None-Match: *"]
    let made = ClerkOutcome.reply(.written(.written(version: 1)))
    let created = ask("PUT /v1/kv/a", fields, body: "x", then: made)
    #expect(created.operation == .write(key: [0x61], .compareAndSet(expected: nil, value: [0x78])))
    #expect(created.answer.status == 201)
    let exists = ClerkOutcome.reply(.written(.compareFailed))
    let refused = ask("PUT /v1/kv/a", fields, body: "x", then: exists).answer
    #expect(refused.status == 412 && refused.code == "keyExists")
  }

  /// Asks for a change on a condition, with what the cluster says each time it is asked.
  private func change(
    _ line: String, _ field: String, _ outcomes: [ClerkOutcome], query: String = ""
  ) -> (operations: [ClerkOperation], answer: Answer) {
    var port = Port()
    let connection = port.connect()
    port.send(
      "\(line) /v1/kv/a\(query) HTTP/1.1\r\nHost: localhost\r\n\(field)\r\nContent-Length: 1\r\n\r\nx",
      on: connection)
    var operations: [ClerkOperation] = []
    for outcome in outcomes {
      operations += port.operations
      port.finish(outcome)
      port.turn()
    }
    #expect(port.operations.isEmpty)
    return (operations, port.responses(on: connection).first ?? Answer())
  }

  private static func done(_ outcome: TransactionOutcome) -> ClerkOutcome {
    .reply(.redis(StoreResult.multiExec(outcome).encoded()))
  }

  private static func transaction(_ state: KeyCondition.State, _ command: String) throws
    -> ClerkOperation
  {
    let words = command.split(separator: " ").map { Array($0.utf8) }
    let transaction = Transaction(
      conditions: [KeyCondition(key: [0x61], state)], commands: [try #require(KeyedCommand(words))])
    return .redis(
      Port.layout.shard(of: [0x61]), work: StoreRequest.multiExec(transaction).encoded(),
      isWrite: true)
  }

  @Test func aKeyIsChangedOnlyInTheStateThatTheClientKnows() throws {
    let value = ClerkOutcome.reply(.value([1], version: 7, revision: 40))
    let tag = KeyRequest.tag([1], 7)
    let applied = Self.done(.result(.applied([.ok])))
    let put = change("PUT", "If-Match: \(tag)", [value, applied])
    #expect(put.answer.status == 204 && put.answer["X-Shardkv-Version"] == "8")
    #expect(
      put.operations == [.get(key: [0x61]), try Self.transaction(.revision(40), "SET a x")])
    let expiring = change("PUT", "If-Match: \(tag)", [value, applied], query: "?ttl=2m")
    #expect(
      expiring.operations.last == (try Self.transaction(.revision(40), "SET a x PX 120000")))
    let new = change("PUT", "If-None-Match: \(tag)", [.reply(.noKey), applied])
    #expect(new.answer.status == 201 && new.answer["X-Shardkv-Version"] == "1")
    #expect(new.operations.last == (try Self.transaction(.absent, "SET a x")))
    let deleted = change("DELETE", "If-Match: *", [value, applied])
    #expect(deleted.answer.status == 204 && deleted.answer["X-Shardkv-Version"] == nil)
    #expect(deleted.operations.last == (try Self.transaction(.revision(40), "DEL a")))
  }

  @Test func aKeyInAnotherStateIsLeftAlone() {
    let value = ClerkOutcome.reply(.value([2], version: 7, revision: 40))
    let other = "If-Match: \(KeyRequest.tag([1], 7))"
    let none = ClerkOutcome.reply(.noKey)
    #expect(change("PUT", other, [value]).answer.code == "otherVersion")
    #expect(change("DELETE", other, [value]).answer.status == 412)
    #expect(change("PUT", "If-Match: *", [none]).answer.status == 412)
    let known = "If-None-Match: \(KeyRequest.tag([2], 7))"
    #expect(change("PUT", known, [value]).answer.code == "keyExists")
    #expect(change("DELETE", known, [none]).answer.status == 404)
    // Leaders of older versions do not send the revision.
    let old = change("PUT", "If-Match: *", [.reply(.value([2], version: 7))])
    #expect(old.answer.status == 501 && old.answer.code == "needsUpgrade")
  }

  /// Another client may change the key between the read and the transaction.
  @Test func aChangeBeginsAnewWhenTheKeyChanges() {
    let value = ClerkOutcome.reply(.value([1], version: 7, revision: 40))
    let field = "If-Match: \(KeyRequest.tag([1], 7))"
    let once = [value, Self.done(.result(.changed))]
    let put = change("PUT", field, once + [value, Self.done(.result(.applied([.ok])))])
    #expect(put.answer.status == 204 && put.operations.count == 4)
    let busy = change("PUT", field, (0..<16).flatMap { _ in once }).answer
    #expect(busy.status == 503 && busy.code == "keyChanges")
    let lost = change("PUT", field, [value, failure(.outcomeUnknown, true)])
    #expect(lost.answer.status == 504)
  }

  @Test func aValueThatIsKnownIsNotSentAgain() throws {
    let value = ClerkOutcome.reply(.value([1], version: 7))
    let tag = try #require(ask("GET /v1/kv/a", then: value).answer["ETag"])
    let known = ask("GET /v1/kv/a", ["If-None-Match: \(tag)"], then: value).answer
    #expect(known.status == 304 && known["ETag"] == tag && known.body.isEmpty)
    #expect(ask("GET /v1/kv/a", ["If-Match: \"6\""], then: value).answer.status == 412)
    // After the key was deleted its versions begin anew.
    let other = ClerkOutcome.reply(.value([2], version: 7))
    #expect(ask("GET /v1/kv/a", ["If-None-Match: \(tag)"], then: other).answer.status == 200)
  }

  @Test func whatWasCertainlyNotDoneMayBeTriedAgain() {
    let answer = ask("PUT /v1/kv/a", body: "x", then: failure(.unavailable)).answer
    #expect(answer.status == 503 && answer.code == "unavailable" && answer["Retry-After"] == "1")
    #expect(ask("PUT /v1/kv/a", body: "x", then: failure(.noRoom)).answer.code == "noRoom")
    #expect(ask("PUT /v1/kv/a", body: "x", then: failure(.invalid)).answer.status == 400)
  }

  @Test func anUnknownOutcomeIsSaidPlainly() {
    let answer = ask("PUT /v1/kv/a", body: "x", then: failure(.outcomeUnknown, true)).answer
    #expect(answer.status == 504 && answer.code == "outcomeUnknown")
    #expect(answer.text.contains("may have been applied") && answer["Retry-After"] == nil)
  }

  @Test func largeValuesAreRefused() {
    var port = Port()
    let size = Limits.valueBytesMax
    let whole = String(repeating: "x", count: size)
    #expect(port.ask("PUT /v1/kv/a", body: whole).status == 999)
    #expect(port.operations.first == .write(key: [0x61], .put(value: Array(whole.utf8))))
    #expect(port.ask("PUT /v1/kv/a", "Content-Length: \(size + 1)").code == "bodyTooLarge")
    for chunks in [
      "\(String(size + 1, radix: 16))\r\n\(whole)x\r\n0\r\n\r\n",
      "\(String(Limits.commandBytesMax + 1, radix: 16))\r\n",
    ] {
      let connection = port.connect()
      port.send(
        "PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n" + chunks,
        on: connection)
      #expect(port.responses(on: connection).first?.status == 413)
    }
  }

  @Test func aPutNeedsAValue() {
    var port = Port()
    #expect(port.ask("PUT /v1/kv/a").code == "noValue")
    #expect(port.ask("PUT /v1/kv/a", "Content-Range: bytes 0-0/2", body: "x").code == "badRange")
  }

  @Test func aClientMayWaitBeforeItSendsTheValue() {
    var port = Port()
    let connection = port.connect()
    let head =
      "PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\n"
      + "Content-Length: 1\r\n"
    port.send(head + "\r\n", on: connection)
    #expect(port.responses(on: connection).map(\.status) == [100])
    port.send("x", on: connection)
    #expect(port.operations.count == 1)
    let refused = port.connect()
    port.send(head + "Origin: http://b\r\n\r\n", on: refused)
    #expect(port.responses(on: refused).map(\.status) == [403])
  }
}
