extension HTTPFields {
  /// The one of these media types that the client likes best, or the first of several; `nil` if it
  /// wants none (RFC 9110, section 12.5.1). Parameters but `q` are not compared.
  package func preferredMediaType(of types: [String]) -> String? {
    guard contains("Accept") else { return types.first }
    let ranges = elements(of: "Accept").map(MediaRange.init)
    var best: (type: String, quality: Int)?
    for type in types {
      let quality = MediaRange.quality(of: type, in: ranges)
      if quality > best?.quality ?? 0 { best = (type, quality) }
    }
    return best?.type
  }
}

/// One element of `Accept`: `text/plain;q=0.5`, `text/*`, `*/*`.
private struct MediaRange {
  let type: ArraySlice<UInt8>
  /// Thousandths.
  let quality: Int

  init(_ element: ArraySlice<UInt8>) {
    let parts = element.split(separator: UInt8(ascii: ";")).map(\.trimmed)
    type = parts.first ?? []
    let weight = parts.dropFirst().first { $0.prefix(2).isEqual(ignoringCase: "q=".utf8) }
    quality = weight.map { Self.thousandths($0.dropFirst(2)) } ?? 1000
  }

  /// The quality that the most specific ranges give a type, or the highest of these; 0 for a type
  /// that is not named.
  static func quality(of type: String, in ranges: [MediaRange]) -> Int {
    let family = type.prefix { $0 != "/" } + "/*"
    for name in [type, String(family), "*/*"] {
      let named = ranges.filter { $0.type.isEqual(ignoringCase: name.utf8) }
      if let best = named.map(\.quality).max() { return best }
    }
    return 0
  }

  /// Reads `1`, `0.5` or `0.125`; anything else counts as 0.
  private static func thousandths(_ text: ArraySlice<UInt8>) -> Int {
    let whole = text.prefix { $0 != UInt8(ascii: ".") }
    let fraction = text[whole.endIndex...].dropFirst()
    guard fraction.count <= 3, fraction.allSatisfy(\.isDigit), let whole = whole.decimal, whole <= 1
    else { return 0 }
    let padded = fraction + [UInt8](repeating: 0x30, count: 3 - fraction.count)
    return min(1000, whole * 1000 + (padded.decimal ?? 0))
  }
}
