import KVBalancing
import KVLinks
import KVProxy
import Testing

@testable import KVHTTPProxy

/// Whom failed requests keep from other requests, and what people are told of it.
struct SuspensionTests {
  private static let post = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n"

  /// The backend that was asked last ends the connection without a word.
  private func hangUp(_ stage: inout HTTPStage) {
    let (backend, _) = stage.accept()
    stage.tell(.link(.finished(backend)))
  }

  @Test func aRequestThatFailsEverywhereCountsOnce() {
    var stage = HTTPStage("10.0.0.1:80", "10.0.0.2:80", "10.0.0.3:80")
    let client = stage.ask("GET /crash?key=secret HTTP/1.1\r\nHost: a\r\n\r\n")
    for _ in 0..<3 { hangUp(&stage) }
    #expect(Set(stage.opened.map(\.address)).count == 3)
    let response = stage.text(on: client)
    #expect(response.hasPrefix("HTTP/1.1 502 "))
    let first = stage.opened[0].address
    #expect(stage.orders == [.failed(first)])
    let reason = "it closed the connection without a response"
    #expect(
      stage.events == [
        "warning: backend \(first) is suspended for 10.0 s: \(reason) (GET /crash)",
        "warning: GET /crash failed at backend \(stage.opened[1].address): \(reason)",
      ])
    #expect(stage.records.map(\.detail) == [reason])
    #expect(response.contains("Length: \(stage.records[0].sentBytes)\r\n"))
    stage.tell(.report)
    #expect(stage.report?.backends.filter(\.isAvailable).count == 2)
  }

  @Test func suspendedBackendsAreAskedWhenNoOtherIsLeft() {
    var stage = HTTPStage("10.0.0.1:80", "10.0.0.2:80")
    for _ in 0..<2 {
      _ = stage.ask(Self.post)
      hangUp(&stage)
    }
    #expect(stage.orders.count == 2)
    #expect(stage.events.last?.hasSuffix("are suspended now, so they still get requests") == true)
    let asked = (0..<4).map { _ in (client: stage.ask(HTTPStage.get), backend: stage.accept().id) }
    #expect(Set(stage.opened.suffix(4).map(\.address)).count == 2)
    for (client, backend) in asked {
      stage.send(HTTPStage.ok, on: backend)
      #expect(stage.text(on: client) == HTTPStage.ok)
    }
    stage.tell(.report)
    #expect(stage.report?.backends.allSatisfy(\.isAvailable) == true)
    // After their time they are as before.
    stage.wait(milliseconds: 10_001)
    for _ in 0..<2 {
      _ = stage.ask(Self.post)
      stage.send(HTTPStage.ok, on: stage.accept().id)
    }
    #expect(
      Set(stage.events.suffix(2)) == [
        "info: backend 10.0.0.1:80 answers again",
        "info: backend 10.0.0.2:80 answers again",
      ])
  }

  @Test func whoSentAHeadIsThere() {
    var stage = HTTPStage("10.0.0.1:80", "10.0.0.2:80")
    let client = stage.ask(HTTPStage.get)
    let (backend, _) = stage.accept()
    stage.send("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf", on: backend)
    stage.tell(.link(.finished(backend)))
    #expect(stage.text(on: client).hasSuffix("half") && stage.hasEnded(client))
    #expect(stage.orders.isEmpty)
    #expect(
      stage.events == [
        "warning: GET / failed at backend \(stage.opened[0].address): it closed the connection before "
          + "the end of its response"
      ])
  }

  @Test func aRefusedResponseNamesTheSettingThatWouldHelp() {
    let answer = { (count: Int) in
      "HTTP/1.1 200 OK\r\nA: \(String(repeating: "a", count: count))\r\nContent-Length: 0\r\n\r\n"
    }
    var stage = HTTPStage("10.0.0.1:80", "10.0.0.2:80")
    let client = stage.ask(HTTPStage.get)
    let backend = stage.accept().id
    stage.send(answer(40_000), on: backend)
    #expect(stage.text(on: client).hasPrefix("HTTP/1.1 502 "))
    #expect(stage.aborted == [backend])
    #expect(
      stage.events.first?.hasSuffix(
        "its response was rejected: the header fields exceed the limit of 32768 bytes; "
          + "raise limits.field-bytes to accept it (GET /)") == true)

    stage = HTTPStage("10.0.0.1:80") { $0.limits.messages.fieldBytesMax = 50_000 }
    let other = stage.ask(HTTPStage.get)
    stage.send(answer(40_000), on: stage.accept().id)
    #expect(stage.text(on: other).hasPrefix("HTTP/1.1 200 "))
  }

  /// To try it again three times would take four times as long.
  @Test func whoDoesNotAcceptInTimeIsAskedOnce() {
    var stage = HTTPStage("10.0.0.1:80", "10.0.0.2:80")
    _ = stage.ask(HTTPStage.get)
    stage.wait(milliseconds: 4_999)
    #expect(stage.opened.count == 1)
    let late = stage.opened[0].id
    stage.delay(milliseconds: 1)
    stage.tell(.link(.closed(late, reason: "cannot connect: its host name has not resolved yet")))
    #expect(stage.opened.count == 2 && stage.opened[0].address != stage.opened[1].address)
  }

  /// Nobody wants the rest of it.
  @Test func aDownloadEndsWithItsClient() {
    var stage = HTTPStage("10.0.0.1:80")
    let client = stage.ask(HTTPStage.get)
    let (backend, _) = stage.accept()
    stage.send("HTTP/1.1 200 OK\r\nContent-Length: 100000000000\r\n\r\nabc", on: backend)
    stage.tell(.link(.closed(client, reason: "reset")))
    #expect(stage.aborted == [backend])
  }
}
