import KVBasics
import KVShardMap
import Testing

struct EndpointTests {
  @Test(arguments: [
    "a:1,b:2", "a:1;b:2", "a:1 b:2", "http://a:1/, HTTP://b:2", "\u{FEFF}\"a:1,b:2\"\r\n",
    "a:1\nb:2\n",
    "tcp://a:1,,b:2,",
  ])
  func listsAreReadAsTyped(_ text: String) throws {
    #expect(try Endpoint.list(typed: text) == ["a:1", "b:2"])
  }

  @Test func goodAddressesStayAsTheyAre() throws {
    for text in ["127.0.0.1:7101", "[2001:db8::5]:7101", "::1:7101", "0.0.0.0:7101", "Host:7101"] {
      #expect(try Endpoint.address(typed: text) == text)
    }
  }

  @Test(arguments: [
    ("127.0.0.1", "has no port"), ("[::1]", "has no port"), ("a:0", "1 to 65535"),
    ("a:65536", "1 to 65535"), ("a:x", "1 to 65535"), ("a:1/x", "1 to 65535"),
    (":1", "has no host"),
    ("https://a:1", "unsupported scheme"), ("*:1", "can be reached"), ("", "has no port"),
    ("http://a", "has no port"),
  ])
  func aWrongAddressSaysWhy(_ text: String, _ reason: String) throws {
    let error = #expect(throws: AddressError.self) { try Endpoint.address(typed: text) }
    #expect(error?.description.contains(reason) == true, "\(text): \(error?.description ?? "")")
  }

  @Test func replicasAreNamedWhereOthersReachThem() throws {
    let id = ReplicaID(rawValue: 4)
    #expect(
      try ReplicaAddress(id, typed: "[2001:db8::5]:7+8")
        == ReplicaAddress(id: id, peer: "[2001:db8::5]:7", redis: "[2001:db8::5]:8"))
    #expect(try ReplicaAddress(id, typed: "http://a:7/") == ReplicaAddress(id: id, peer: "a:7"))
    for (text, reason) in [
      ("2001:db8::5", "in brackets"), ("::1:7111", "in brackets"), ("0.0.0.0:7", "every address"),
      ("*:7", "can be reached"), ("[::]:7", "every address"),
      ("[0:0:0:0:0:0:0:0]:7", "every address"),
      ("0:7", "every address"), ("[::ffff:0.0.0.0]:7", "every address"), ("a:7+0", "Redis"),
      ("a:7+x", "Redis"), ("a", "has no port"), ("+7", "has no port"),
    ] {
      let error = #expect(throws: AddressError.self, "\(text)") {
        try ReplicaAddress(id, typed: text)
      }
      #expect(error?.description.contains(reason) == true, "\(text): \(error?.description ?? "")")
    }
    #expect(try ReplicaAddress(id, typed: "10.0.0.0:7").peer == "10.0.0.0:7")
  }
}
