import Testing

@testable import KVAccess

struct KeyedHashTests {
  /// The expected values are those of `openssl mac SipHash`.
  @Test func itIsSipHash() {
    let hash = KeyedHash(key: Array(0..<16))
    let expected: [(UInt8, UInt64)] = [
      (0, 0x726F_DB47_DD0E_0E31), (7, 0xAB02_00F5_8B01_D137), (8, 0x93F5_F579_9A93_2462),
      (15, 0xA129_CA61_49BE_45E5), (63, 0x958A_324C_EB06_4572),
    ]
    for (count, value) in expected { #expect(hash.value(of: Array(0..<count)) == value) }
  }

  @Test func itDependsOnEachPasswordButNotOnTheirOrder() {
    let values = [[1, 2], [2, 1], [1, 3], [3, 2]].map { (passwords: [UInt8]) in
      KeyedHash(passwords: passwords.map { PasswordHash(of: [$0]) }).value(of: [7])
    }
    #expect(values[0] == values[1] && Set(values).count == 3)
  }
}
