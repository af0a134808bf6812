/// Host names in the form that DNS uses: in lower case, with non-ASCII letters encoded, as
/// `xn--bcher-kva.example` for `bücher.example` (RFC 5891, RFC 3492).
package enum DomainName {
  /// - Parameter name: a host name, with or without a port.
  /// - Returns: the encoded name; `nil` if a part of it would be longer than the allowed 63 bytes.
  package static func ascii(_ name: String) -> String? {
    let name = name.lowercased()
    if name.utf8.allSatisfy({ $0 < 0x80 }) { return name }
    let end = name.lastIndex(of: ":") ?? name.endIndex
    var labels: [String] = []
    for label in name[..<end].split(omittingEmptySubsequences: false, whereSeparator: isDot) {
      let scalars = label.flatMap(composed)
      guard scalars.contains(where: { !$0.isASCII }) else {
        labels.append(String(label))
        continue
      }
      let encoded = "xn--" + Punycode.encoded(scalars.map(\.value))
      guard encoded.utf8.count <= 63 else { return nil }
      labels.append(encoded)
    }
    return labels.joined(separator: ".") + name[end...]
  }

  /// Also accepts the full stops of East Asian keyboards.
  private static func isDot(_ character: Character) -> Bool { ".。．｡".contains(character) }

  /// Combines a letter and its accents into one scalar where possible, because some systems store
  /// them separately.
  private static func composed(_ character: Character) -> [Unicode.Scalar] {
    let scalars = Array(character.unicodeScalars)
    guard scalars.count > 1 else { return scalars }
    for range in [0xC0...0x1FFF as ClosedRange<UInt32>, 0xAC00...0xD7A3] {
      for value in range {
        // Characters compare equal in composed and decomposed form.
        if let scalar = Unicode.Scalar(value), Character(scalar) == character { return [scalar] }
      }
    }
    return scalars
  }
}

/// The encoding of RFC 3492, with the parameters of its section 5.
private enum Punycode {
  private static let base: UInt32 = 36
  private static let least: UInt32 = 1
  private static let most: UInt32 = 26
  private static let digits = Array("abcdefghijklmnopqrstuvwxyz0123456789")

  /// The ASCII letters, then the positions and values of the others as variable-length numbers.
  static func encoded(_ scalars: [UInt32]) -> String {
    var text = String(decoding: scalars.filter { $0 < 0x80 }, as: UTF32.self)
    let basic = UInt32(text.utf8.count)
    if basic > 0 { text.append("-") }
    var (next, delta, bias, done) = (UInt32(0x80), UInt32(0), UInt32(72), basic)
    while done < scalars.count {
      let smallest = scalars.filter { $0 >= next }.min() ?? next
      delta &+= (smallest - next) &* (done + 1)
      next = smallest
      for scalar in scalars {
        if scalar < next { delta &+= 1 }
        guard scalar == next else { continue }
        append(delta, bias, to: &text)
        bias = adapted(delta, count: done + 1, isFirst: done == basic)
        delta = 0
        done += 1
      }
      delta &+= 1
      next += 1
    }
    return text
  }

  private static func append(_ delta: UInt32, _ bias: UInt32, to text: inout String) {
    var (rest, place) = (delta, base)
    while true {
      let threshold = place <= bias ? least : min(most, max(least, place - bias))
      guard rest >= threshold else { break }
      text.append(digits[Int(threshold + (rest - threshold) % (base - threshold))])
      rest = (rest - threshold) / (base - threshold)
      place += base
    }
    text.append(digits[Int(rest)])
  }

  private static func adapted(_ delta: UInt32, count: UInt32, isFirst: Bool) -> UInt32 {
    var delta = isFirst ? delta / 700 : delta / 2
    delta += delta / count
    var bias: UInt32 = 0
    while delta > (base - least) * most / 2 {
      delta /= base - least
      bias += base
    }
    return bias + (base - least + 1) * delta / (delta + 38)
  }
}
