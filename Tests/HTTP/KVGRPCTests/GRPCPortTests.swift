import KVGRPC
import KVHTTP2
import Testing

struct GRPCPortTests {
  typealias Frame = GRPCStage.Frame

  @Test func aCallHasAHeadAMessageAndAStatus() {
    var stage = GRPCStage()
    stage.send([
      .request(1), .data(1, [0, 0, 0]), .data(1, [0, 2, 7]), .data(1, [8], isEnd: true),
    ])
    #expect(stage.events == ["[7, 8]", "ended"])
    _ = stage.port.send([9], to: stage.calls[0])
    stage.port.finish(stage.calls[0], GRPCStatus(code: 5, "9 % é"))
    let answer = stage.send()
    #expect(answer.map(\.flags) == [4, 0, 5] && answer[1].payload == [0, 0, 0, 0, 1, 9])
    #expect(answer.text.hasSuffix("9 %25 %C3%A9") && stage.port.callCount == 0)
  }

  @Test func aStreamHasMessagesInAnyFramesAndPadding() {
    var stage = GRPCStage()
    stage.isStreaming = true
    let padded = Frame(kind: 0, flags: 8, stream: 1, payload: [2, 0, 1, 6, 0, 0])
    stage.send([.request(1), .data(1, [0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 5, 0, 0, 0]), padded])
    #expect(stage.events == ["[]", "[5]", "[6]"])
    // The client has not ended its side, so it is told to.
    stage.port.finish(stage.calls[0], .ok)
    #expect(stage.send().last == .reset(1, code: 0))
  }

  @Test func responsesWaitForBothWindows() {
    var stage = GRPCStage { $0.congestionBytes.stream = 1_000 }
    stage.send([.setting(4, 10), .request(1)])
    let isCongested = stage.port.send(Array(repeating: 1, count: 99_995), to: stage.calls[0])
    #expect(isCongested && stage.send().dataCount == 10)
    #expect(stage.send([.setting(4, 30)]).dataCount == 20)
    #expect(stage.send([.setting(4, 0), .window(1, 30)]).dataCount == 0)
    #expect(stage.send([.window(1, 1 << 20)]).dataCount == 65_535 - 30 && stage.events.isEmpty)
    #expect(stage.send([.window(0, 1 << 20)]).dataCount == 100_000 - 65_535)
    #expect(stage.events == ["drained"] && stage.port.heldBytes == 0)
  }

  @Test func theStatusWaitsForTheMessages() {
    var stage = GRPCStage()
    stage.send([.setting(4, 0), .request(1), .data(1, [0, 0, 0, 0, 0], isEnd: true)])
    _ = stage.port.send([1], to: stage.calls[0])
    stage.port.finish(stage.calls[0], .ok)
    #expect(stage.send().map(\.flags) == [4])
    #expect(stage.send([.window(1, 6)]).map(\.flags) == [0, 5])
  }

  @Test func windowsForRequestsAreRenewed() {
    var stage = GRPCStage()
    stage.isStreaming = true
    let message = Frame.data(1, [0] + Frame.number(16_379) + Array(repeating: 0, count: 16_379))
    let answers = stage.send([.request(1)] + Array(repeating: message, count: 516))
    #expect(answers.first == .window(1, 4 << 20 - 64 << 10))
    #expect(answers.count { $0 == .window(1, 2 << 20) } == 4)
    #expect(answers.contains(.window(0, 8 << 20)))
  }

  @Test(arguments: [
    ([Frame.data(1, [1, 0, 0, 0, 0])], "must not be compressed"),
    ([.data(1, [0, 0, 0x20, 0, 1])], "larger than max (2097153 vs. 2097152)"),
    ([.data(1, [0, 0, 0, 0, 0, 0])], "only one request"),
    ([.data(1, [0, 0, 0, 0, 1], isEnd: true)], "before its message is complete"),
    ([.data(1, [0, 0, 0, 1, 0] + Array(repeating: 0, count: 200))], "too many requests"),
  ])
  func aMalformedMessageEndsItsCall(frames: [Frame], reason: String) {
    var stage = GRPCStage { $0.partialBytesMax = 100 }
    #expect(stage.send([.request(1)] + frames).text.contains(reason))
    #expect(stage.events == ["canceled"] && !stage.isClosed && stage.port.heldBytes == 0)
  }

  @Test(arguments: [
    (Frame.request(1, HeaderField("grpc-timeout", "5")), "grpc-timeout is malformed"),
    (.request(1, HeaderField("Upper", "case")), "\0\0\0\u{1}"),
    (.request(1, HeaderField(":path", "/late")), "\0\0\0\u{1}"),
  ])
  func aWrongRequestBeginsNoCall(request: Frame, answer: String) {
    var stage = GRPCStage()
    #expect(stage.send([request]).text.contains(answer) && stage.calls.isEmpty && !stage.isClosed)
  }

  @Test(arguments: [
    ([Frame.data(1, [])], "has not begun"), ([.request(2)], "odd numbers"),
    ([.data(0, [])], "has the stream 0"), ([Frame(kind: 6)], "has 0 bytes"),
    ([.window(0, 0)], "cannot grow"), ([.window(0, 1 << 31 - 1)], "cannot grow"),
    ([.setting(4, 1 << 31)], "too large"), ([.setting(5, 100)], "cannot be 100"),
    ([Frame(kind: 5, stream: 1)], "cannot push"), ([Frame(kind: 9, stream: 1)], "do not follow"),
    ([Frame(kind: 1, stream: 1), .window(0, 1)], "do not follow"),
    ([Frame(kind: 1, flags: 12, stream: 1, payload: [9])], "shorter than its padding"),
    ([.data(1, Array(repeating: 0, count: 16_385))], "more than 16384 bytes"),
    (
      [Frame(kind: 1, stream: 1)] + Array(repeating: Frame(kind: 9, stream: 1), count: 9),
      "more than 8 CONTINUATION"
    ),
  ])
  func aMalformedFrameEndsTheConnection(frames: [Frame], reason: String) {
    var stage = GRPCStage()
    let answers = stage.send(frames)
    #expect(answers.last?.kind == 7 && answers.text.contains(reason) && stage.isClosed)
  }

  @Test(arguments: [false, true])
  func resetsAreLimitedByTheSecond(isProvoked: Bool) {
    var stage = GRPCStage { $0.connection.resetsMax = 10 }
    var stream = -1
    func resets(_ count: Int) -> [Frame] {
      (0..<count).flatMap { _ -> [Frame] in
        stream += 2
        return [.request(stream), isProvoked ? .window(stream, 0) : .reset(stream)]
      }
    }
    stage.send(resets(10))
    stage.now += 1_000_000_000
    stage.send(resets(10))
    #expect(!stage.isClosed && stage.events.count == 20)
    #expect(stage.send(resets(1)).text.contains("more than 10 streams reset") && stage.isClosed)
    #expect(stage.port.callCount == 0)
  }

  @Test func streamsAndCallsAreLimited() {
    var few = GRPCStage { $0.connection.streamsMax = 1 }
    #expect(few.send([.request(1), .request(3), .data(3, [0])]) == [.reset(3, code: 7)])
    var busy = GRPCStage { $0.callsMax = 1 }
    #expect(busy.send([.request(1), .request(3)]).text.contains("too many requests"))
  }

  @Test func callsWithoutALoginLeaveRoomForOthers() {
    var stage = GRPCStage { $0.strangerCallsMax = 2 }
    stage.send([.request(1), .request(3), .request(5)])
    stage.admitsCalls = false
    stage.send([.request(7), .request(9), .reset(7), .request(11)])
    #expect(!stage.isClosed)
    #expect(stage.send([.request(13)]).text.contains("without a login") && stage.isClosed)
  }

  @Test(arguments: [false, true])
  func aClientWithoutALoginIsIdleUnlessItIsKeptOpen(isKeptOpen: Bool) {
    var stage = GRPCStage()
    stage.admitsCalls = false
    stage.send([.request(1), .data(1, [0, 0, 0, 0, 0], isEnd: true)])
    if isKeptOpen { stage.port.keepOpen(stage.calls[0]) }
    stage.now += 100_000_000_000
    stage.send()
    #expect(stage.isClosed != isKeptOpen)
  }

  @Test func aClientThatDoesNotReadIsDisconnectedAtTheLimit() {
    var stage = GRPCStage { $0.unsentBytesMax = 100 }
    stage.send([.setting(4, 0), .request(1)])
    _ = stage.port.send(Array(repeating: 1, count: 96), to: stage.calls[0])
    #expect(stage.send().text.contains("does not read") && stage.events == ["canceled"])
    #expect(stage.isClosed && stage.port.heldBytes == 0)
  }

  @Test func pingsAreAnsweredOnlyWhileTheClientReadsAndOnlySomeInATurn() {
    var stage = GRPCStage { $0.framesPerTurnMax = (10, 4) }
    let pings = Array(repeating: Frame(kind: 6, payload: Array(1...8)), count: 25)
    stage.port.handle(.congested(GRPCStage.connection, true), now: stage.now)
    #expect(stage.send(pings).isEmpty)
    stage.port.handle(.congested(GRPCStage.connection, false), now: stage.now)
    stage.turn()
    #expect(stage.port.heldBytes == 15 * 17 && stage.port.hasWork)
    #expect(stage.send().count { $0.flags == 1 && $0.payload == Array(1...8) } == 25)
  }

  @Test func aCallEndsAtItsDeadline() {
    var stage = GRPCStage()
    stage.send([.request(1, HeaderField("grpc-timeout", "900m")), .request(3)])
    stage.now += 600_000_000
    #expect(stage.send().isEmpty)
    stage.now += 600_000_000
    #expect(stage.send().text.contains("deadline exceeded") && stage.port.callCount == 1)
  }

  @Test(arguments: [
    Frame.request(1, type: "text/plain"), .request(1, HeaderField("origin", "http://evil.example")),
  ])
  func otherRequestsAndThoseOfWebPagesAreNoCalls(request: Frame) {
    var stage = GRPCStage()
    stage.send([request, .data(1, [1]), .reset(1)])
    #expect(stage.events == ["plain", "[1]", "canceled"] && stage.calls.isEmpty)
  }

  @Test(arguments: [true, false])
  func aDrainingPortTakesCallsForOneRoundTripAndFinishesThem(answersPing: Bool) {
    var stage = GRPCStage()
    stage.port.drain(now: stage.now)
    let first = stage.send([.request(1)])
    #expect(
      first.map(\.kind) == [7, 6] && first[0].payload.starts(with: [0x7F, 0xFF, 0xFF, 0xFF]))
    if !answersPing { stage.now += 1_000_000_000 }
    let pong = answersPing ? [Frame(kind: 6, flags: 1, payload: first[1].payload)] : []
    let answers = stage.send(pong + [.request(3)])
    #expect(answers[0].kind == 7 && answers[0].payload.starts(with: [0, 0, 0, 1, 0, 0, 0, 0]))
    #expect(answers[1] == .reset(3, code: 7) && !stage.isClosed)
    stage.port.finish(stage.calls[0], .ok)
    #expect(stage.send()[0].flags == 5 && stage.isClosed)
  }
}
