import KVBalancing
import KVChecksums
import KVProxy
import Testing

@testable import KVMongoProxy

struct MessageTests {
  @Test func aGreetingIsReadInAnyPieces() {
    let hello = Wire.hello(isLoadBalanced: true, application: "shop")
    for count in 0..<hello.count { #expect(Greeting.read(Array(hello.prefix(count))) == nil) }
    #expect(
      Greeting.read(hello) == Greeting(isReadable: true, isLoadBalanced: true, application: "shop"))
    #expect(
      Greeting.read(hello + [1, 2])
        == Greeting(isReadable: true, isLoadBalanced: true, application: "shop"))
  }

  @Test func olderDriversGreetByQuery() {
    let hello = Wire.query(
      Wire.int32("isMaster", 1),
      Wire.document("client", Wire.document("application", Wire.string("name", "old"))))
    #expect(
      Greeting.read(hello) == Greeting(isReadable: true, isLoadBalanced: false, application: "old"))
  }

  /// Each kind of value stands before the one that is looked for.
  @Test(arguments: [
    Wire.one("a"), Wire.string("a", "loadBalanced"), Wire.document("a", Wire.int32("b", 1)),
    Wire.field(0x04, "a", Wire.document([])), Wire.field(0x05, "a", [2, 0, 0, 0, 0, 8, 9]),
    Wire.field(0x06, "a", []), Wire.field(0x07, "a", [UInt8](repeating: 1, count: 12)),
    Wire.field(0x09, "a", [UInt8](repeating: 1, count: 8)), Wire.field(0x0A, "a", []),
    Wire.field(0x0B, "a", Array("x\0i\0".utf8)),
    Wire.field(0x0C, "a", [2, 0, 0, 0, 65, 0] + [UInt8](repeating: 1, count: 12)),
    Wire.field(0x0D, "a", [2, 0, 0, 0, 65, 0]),
    Wire.field(0x0F, "a", Wire.document([1, 2, 3])),
    Wire.field(0x11, "a", [1, 2, 3, 4, 5, 6, 7, 8]),
    Wire.field(0x13, "a", [UInt8](repeating: 1, count: 16)), Wire.field(0x7F, "a", []),
    Wire.field(0xFF, "a", []),
  ])
  func otherValuesAreLeftOut(_ value: [UInt8]) {
    let bytes = Wire.message(value, Wire.boolean("loadBalanced", true))
    #expect(Greeting.read(bytes)?.isLoadBalanced == true)
  }

  /// What is no greeting, as TLS, passes without being read.
  @Test(arguments: [
    [0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0x00, 0x01, 0xFC, 0x03, 0x03, 1, 2, 3, 4, 5],
    Array("GET / HTTP/1.1\r\n\r\n".utf8), [UInt8](repeating: 0, count: 16),
    [UInt8](repeating: 0xFF, count: 16),
  ])
  func anythingElseSaysNothing(_ bytes: [UInt8]) {
    #expect(Greeting.read(bytes) == Greeting())
  }

  /// No damage makes the reader trap.
  @Test func anyByteMayBeWrong() {
    let hello = Wire.hello(isLoadBalanced: true, application: "shop")
    let answer = Wire.message(Wire.one("ok"), Wire.string("msg", "isdbgrid"), isChecked: true)
    for place in hello.indices {
      for value in [0, 1, 0x7F, 0x80, 0xFF] as [UInt8] {
        var damaged = hello
        damaged[place] = value
        _ = Greeting.read(damaged)
        guard place < answer.count else { continue }
        damaged = answer
        damaged[place] = value
        var whole = GreetingAnswer(from: MongoStage.first)
        if damaged != answer, place > 16, let got = whole.receive(damaged) {
          // Its checksum tells the driver.
          #expect(got == damaged)
        }
        var question = HelloQuestion(CheckSettings())
        _ = question.receive(damaged)
      }
    }
  }

  @Test(arguments: [false, true])
  func anAnswerGetsTheServersID(_ isChecked: Bool) {
    let id = GreetingAnswer.id(of: MongoStage.first)
    let fields = Wire.boolean("isWritablePrimary", true) + Wire.one("ok")
    var answer = GreetingAnswer(from: MongoStage.first)
    let bytes = Wire.message(fields, isChecked: isChecked)
    #expect(answer.receive(Array(bytes.prefix(30))) == nil)
    let got = answer.receive(Array(bytes.dropFirst(30)))
    #expect(got == Wire.message(fields, Wire.field(0x07, "serviceId", id), isChecked: isChecked))
  }

  @Test func soDoesThatToAQuery() {
    var answer = GreetingAnswer(from: MongoStage.first)
    let id = GreetingAnswer.id(of: MongoStage.first)
    #expect(
      answer.receive(Wire.reply(Wire.one("ok")))
        == Wire.reply(Wire.one("ok"), Wire.field(0x07, "serviceId", id)))
  }

  @Test func oneThatHasAnIDKeepsIt() {
    let bytes = Wire.message(
      Wire.field(0x07, "serviceId", [UInt8](repeating: 5, count: 12)), Wire.one("ok"))
    var answer = GreetingAnswer(from: MongoStage.first)
    #expect(answer.receive(bytes) == bytes)
  }

  /// Written down, since every version of the program has to give the same.
  @Test func idsAreStable() {
    let id = GreetingAnswer.id(of: BackendAddress("10.0.0.1:27017"))
    #expect(id.count == 12)
    #expect(id == GreetingAnswer.id(of: MongoStage.first))
    #expect(id != GreetingAnswer.id(of: MongoStage.second))
  }
}

struct HelloQuestionTests {
  private func finding(_ bytes: [UInt8]) -> HealthFinding? {
    var question = HelloQuestion(CheckSettings())
    return question.receive(bytes)
  }

  @Test func itIsOneSmallMessage() {
    let settings = CheckSettings()
    #expect(
      HelloQuestion.request(settings, to: MongoStage.first).dropFirst(8)
        == Wire.message(Wire.int32("hello", 1), Wire.string("$db", "admin")).dropFirst(8))
    #expect(HelloQuestion.request(settings, to: MongoStage.first).count == 52)
  }

  @Test func behindAProxyHeaderItKnowsOfLoadBalancers() {
    var settings = CheckSettings()
    settings.proxyHeader = .v1
    let request = HelloQuestion.request(settings, to: MongoStage.first)
    let header = Array("PROXY UNKNOWN\r\n".utf8)
    #expect(request.starts(with: header))
    #expect(Greeting.read(Array(request.dropFirst(header.count)))?.isLoadBalanced == true)
  }

  @Test func whoTakesWritesIsWell() {
    #expect(finding(Wire.well) == .well)
    #expect(finding(Array(Wire.well.dropLast())) == nil)
    #expect(
      finding(Wire.message(Wire.boolean("isWritablePrimary", false), Wire.one("ok")))
        == .failure("it does not accept writes"))
    #expect(
      finding(Wire.message(Wire.int32("ok", 0), Wire.string("errmsg", "going down")))
        == .failure("it responded: \"going down\""))
    #expect(
      finding(Array("HTTP/1.0 200 OK\r\n\r\n".utf8))
        == .failure("its response is not a MongoDB message"))
  }
}
