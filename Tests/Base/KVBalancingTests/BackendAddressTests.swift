import KVBalancing
import Testing

struct BackendAddressTests {
  @Test func ipAddressesAreOrderedByNumberThenPort() {
    let ordered = [
      "1.0.0.1:80", "1.0.0.1:443", "1.0.0.255:80", "1.1.1.1:80", "10.0.0.1:80", "[::1]:80",
      "[::2]:7", "[fe80::1]:80", "a.example:80", "b.example:1",
    ].map { BackendAddress($0) }
    #expect(ordered.reversed().sorted() == ordered)
    #expect(ordered.map(\.text).map { BackendAddress($0) } == ordered)
  }

  @Test(arguments: [
    ("10.0.0.1:80", "10.0.0.1:80", "10.0.0.1"), ("[::1]:7777", "[::1]:7777", "::1"),
    ("[0:0:0:0:0:0:0:1]:7777", "[::1]:7777", "::1"), ("[1::]:1", "[1::]:1", "1::"),
    ("[::]:1", "[::]:1", "::"),
    ("[2001:DB8:0:0:1:0:0:1]:9", "[2001:db8::1:0:0:1]:9", "2001:db8::1:0:0:1"),
    ("[1:0:2:3:4:5:6:7]:9", "[1:0:2:3:4:5:6:7]:9", "1:0:2:3:4:5:6:7"),
    ("host:80", "host:80", "host"), ("host", "host", "host"), ("::1", "::1", "::1"),
    ("10.0.0.1", "10.0.0.1", "10.0.0.1"),
  ])
  func anAddressHasOneSpelling(text: String, canonical: String, host: String) {
    let address = BackendAddress(text)
    #expect(address.text == canonical)
    #expect(address.hostText == host)
    #expect(BackendAddress(canonical) == address)
  }

  @Test(arguments: [
    "", ":", ":80", "a:b", "host:0", "host:65536", "1.2.3:4:5", "[::1", "[:::1]:80", "[1::2::3]:80",
    "[1:2:3:4:5:6:7:8:9]:80", "[12345::]:80", "[::+1]:80", "unix:/tmp/socket", "[]:80",
    "[1:2:3:4:5:6:7]:80",
  ])
  func otherTextsAreNamesAsTheyAre(text: String) {
    let address = BackendAddress(text)
    #expect(address.host == .name(text))
    #expect(address.text == text)
    #expect(address.port == 0)
  }

  @Test func numbersWithLeadingZerosAreNames() {
    #expect(BackendAddress("01.2.3.4:80").host == .name("01.2.3.4"))
    #expect(BackendAddress("1.2.3.256:80").host == .name("1.2.3.256"))
  }
}
