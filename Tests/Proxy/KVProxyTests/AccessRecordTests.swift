import KVBalancing
import KVBasics
import KVProxy
import Testing

struct AccessRecordTests {
  @Test func aLineHasWhatIsKnownAndCannotBeBroken() {
    var record = AccessRecord()
    record.client = "10.0.0.7:4000"
    record.method = "GET"
    record.target = "/a\"b\n"
    record.host = "example.org"
    record.status = 200
    record.backend = BackendAddress("10.0.0.1:9001")
    record.attempts = 2
    record.sentBytes = 5
    record.firstByteTook = 1_234_567
    record.took = 2_000_000
    #expect(
      record.json(time: "T").text
        == "{\"time\":\"T\",\"client\":\"10.0.0.7:4000\",\"method\":\"GET\",\"target\":\"/a\\\"b\\n\",\"host\":\"example.org\",\"status\":200,\"backend\":\"10.0.0.1:9001\",\"attempts\":2,\"received_bytes\":0,\"sent_bytes\":5,\"first_byte_ms\":1.234,\"ms\":2.0}"
    )
    var refused = AccessRecord()
    refused.problem = "connection_refused"
    let line = refused.json(time: "T").text
    #expect(line.hasSuffix(",\"ms\":0.0,\"problem\":\"connection_refused\"}"))
    #expect(!line.contains("backend") && !line.contains("first_byte"))
  }
}
