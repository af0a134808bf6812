import KVBalancing
import KVProxy
import Testing

struct ProxyHeaderTests {
  @Test func groupsOfIPv6HaveFourDigitsInText() {
    let header = ProxyHeader.bytes(
      .v1, from: BackendAddress("[2001:db8::1]:5000"), to: BackendAddress("[::1]:27018"))
    #expect(
      String(decoding: header, as: UTF8.self)
        == "PROXY TCP6 2001:0db8:0000:0000:0000:0000:0000:0001 "
        + "0000:0000:0000:0000:0000:0000:0000:0001 5000 27018\r\n")
  }
}
