import KVProxy
import Testing

struct DomainNameTests {
  /// The last ones are samples of RFC 3492, section 7.1.
  @Test(arguments: [
    ("Example.ORG", "example.org"), ("bücher.example", "xn--bcher-kva.example"),
    ("BÜCHER.example:80", "xn--bcher-kva.example:80"), ("*.bücher.de", "*.xn--bcher-kva.de"),
    // Decomposed, as some systems save it.
    ("bu\u{308}cher.example", "xn--bcher-kva.example"), ("ü", "xn--tda"),
    ("例え。テスト", "xn--r8jz45g.xn--zckzah"), ("faß.de", "xn--fa-hia.de"),
    ("他们为什么不说中文", "xn--ihqwcrb4cv8a8dqg056pqjye"),
    ("почемужеонинеговорятпорусски", "xn--b1abfaaepdrnnbgefbadotcwatmq2g4l"),
    (
      "PorquénopuedensimplementehablarenEspañol",
      "xn--porqunopuedensimplementehablarenespaol-fmd56a"
    ),
  ])
  func lettersOfOtherAlphabetsAreWrittenInASCII(_ name: String, _ ascii: String) {
    #expect(DomainName.ascii(name) == ascii)
  }

  @Test func aPartThatIsTooLongIsNoName() {
    #expect(DomainName.ascii(String(repeating: "ü", count: 70) + ".de") == nil)
  }
}
