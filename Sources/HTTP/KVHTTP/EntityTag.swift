/// Names one state of what a path leads to (RFC 9110, section 8.8.3).
package struct EntityTag: Hashable, Sendable, CustomStringConvertible {
  /// What stands between the quotes: no blanks, quotes or control characters.
  package let text: String
  /// Two states with the same weak tag mean the same, but may differ in their bytes.
  package let isWeak: Bool

  package init(_ text: String, isWeak: Bool = false) {
    self.text = text
    self.isWeak = isWeak
  }

  /// `nil` for anything else than `"text"` or `W/"text"`.
  init?(_ bytes: ArraySlice<UInt8>) {
    let isWeak = bytes.starts(with: "W/".utf8)
    let quoted = isWeak ? bytes.dropFirst(2) : bytes
    let text = quoted.dropFirst().dropLast()
    guard quoted.count >= 2, quoted.first == UInt8(ascii: "\""), quoted.last == quoted.first,
      text.allSatisfy({ $0 > 0x20 && $0 != 0x7F && $0 != UInt8(ascii: "\"") })
    else { return nil }
    self.init(String(decoding: text, as: UTF8.self), isWeak: isWeak)
  }

  /// As `ETag` has it.
  package var description: String { "\(isWeak ? "W/" : "")\"\(text)\"" }
}

/// What `If-Match` or `If-None-Match` names.
package enum EntityTagList: Hashable, Sendable {
  /// `*`: any state, if there is one.
  case any
  case tags([EntityTag])

  /// For `If-Match`: whether this state is named, byte for byte.
  package func matchesStrongly(_ tag: EntityTag) -> Bool {
    switch self {
    case .any: true
    case .tags(let tags): !tag.isWeak && tags.contains(tag)
    }
  }

  /// For `If-None-Match`: whether one with the same meaning is named.
  package func matchesWeakly(_ tag: EntityTag) -> Bool {
    switch self {
    case .any: true
    case .tags(let tags): tags.contains { $0.text == tag.text }
    }
  }
}

extension HTTPFields {
  /// The tags of a field such as `If-Match`, or `nil` without it. Throws 400 for anything else.
  package func entityTags(_ name: String) throws(HTTPError) -> EntityTagList? {
    guard contains(name) else { return nil }
    let elements = elements(of: name)
    if elements == [[UInt8(ascii: "*")]] { return .any }
    let tags = elements.compactMap { EntityTag($0) }
    guard !tags.isEmpty, tags.count == elements.count else {
      throw .badRequest("badEntityTag", "\(name) is neither * nor a list of tags in quotes")
    }
    return .tags(tags)
  }
}
