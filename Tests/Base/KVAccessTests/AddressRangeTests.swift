import KVAccess
import Testing

struct AddressRangeTests {
  @Test(arguments: [
    ("10.0.0.0/8", "10.255.0.1", true), ("10.0.0.0/8", "11.0.0.1", false),
    ("127.0.0.1", "127.0.0.1", true), ("127.0.0.1", "127.0.0.2", false),
    ("0.0.0.0/0", "9.9.9.9", true), ("0.0.0.0/0", "::1", false), ("::/0", "::1", true),
    ("10.0.0.0/8", "::ffff:10.1.2.3", true), ("fd00::/8", "fd12::1", true),
    ("fd00::/8", "fe80::1", false), ("10.0.0.0/8", "example.org", false),
    ("[::1]", "::1", true), ("[fd00::]/8", "fd12::1", true), ("FE80::/10", "fe80::1%eth0", true),
  ])
  func contains(_ range: String, _ host: String, _ expected: Bool) throws {
    #expect(try #require(AddressRange(range)).contains(host) == expected)
  }

  @Test(arguments: [
    "", "example.org", "10.0.0.0/33", "10.0.0.0/+8", "10.0.0.0/", "::1/129", "10.0.0.1:80",
    "[10.0.0.1]", "[::1", "::1]:80",
  ])
  func refuses(_ text: String) { #expect(AddressRange(text) == nil) }

  @Test func aPortKnowsWhoMayConnect() throws {
    var rules = AddressRules()
    #expect(rules.refusal(of: "9.9.9.9", connections: 1_000) == nil)
    rules.allowed = [try #require(AddressRange("10.0.0.0/8"))]
    rules.perAddressMax = 2
    #expect(rules.refusal(of: "9.9.9.9", connections: 0) == .stranger)
    #expect(rules.refusal(of: "10.0.0.1", connections: 1) == nil)
    #expect(rules.refusal(of: "10.0.0.1", connections: 2) == .crowd(2))
    rules.exempt = ["9.9.9.9", "10.0.0.1"].compactMap { AddressRange($0) }
    #expect(rules.refusal(of: "9.9.9.9", connections: 0) == nil)
    #expect(rules.refusal(of: "10.0.0.1", connections: 2) == nil)
  }
}
