/// What has happened to a key, under the name that Redis gives it in keyspace notifications.
package struct KeyEvent: Hashable, Sendable {
  /// The kinds between which the setting `redis-notify` distinguishes.
  package enum Kind: Character, Sendable {
    case general = "g"
    case string = "$"
    case hash = "h"
    case list = "l"
    case set = "s"
    case sortedSet = "z"
    case stream = "t"
    case expired = "x"
    /// The key was deleted because memory ran out.
    case evicted = "e"
    /// The key did not exist before.
    case new = "n"
    /// Many keys were deleted at once. Clients get no notification.
    case flushed = "!"
  }

  package let kind: Kind
  package let name: String
  package let key: [UInt8]

  package init(_ kind: Kind, _ name: String, _ key: [UInt8]) {
    self.kind = kind
    self.name = name
    self.key = key
  }
}

/// The keyspace notifications that clients can subscribe to: Redis' `notify-keyspace-events`.
package struct KeyNotifications: Hashable, Sendable {
  /// All that Redis has; some of them never occur here.
  private static let known = "g$lshzxetdnmKE"
  /// What `A` stands for.
  private static let usual = "g$lshzxetd"

  private var letters: Set<Character> = []

  package init() {}

  /// `nil`: one of the letters has no meaning.
  package init?(_ text: String) {
    for letter in text {
      if letter == "A" {
        letters.formUnion(Self.usual)
      } else if Self.known.contains(letter) {
        letters.insert(letter)
      } else {
        return nil
      }
    }
  }

  /// Whether there are any: one of `K` and `E`, and a kind.
  package var areSent: Bool {
    (letters.contains("K") || letters.contains("E")) && letters.count > 1
  }

  /// The letters in the order in which CONFIG GET lists them.
  package var text: String {
    let isAll = Self.usual.allSatisfy(letters.contains)
    let order = (isAll ? "A" : Self.usual) + "nKEm"
    return String(order.filter { $0 == "A" || letters.contains($0) })
  }

  /// The messages about an event.
  package func messages(for event: KeyEvent) -> [ChannelMessage] {
    guard letters.contains(event.kind.rawValue) else { return [] }
    let name = Array(event.name.utf8)
    let (database, key) = DatabaseNames.split(event.key)
    var messages: [ChannelMessage] = []
    if letters.contains("K") {
      messages.append(Self.message("keyspace", database, key, name))
    }
    if letters.contains("E") {
      messages.append(Self.message("keyevent", database, name, key))
    }
    return messages
  }

  /// The key that a notification is about; `nil`: the message is no notification.
  package static func subject(of message: ChannelMessage) -> (database: Int, key: [UInt8])? {
    let channel = message.channel.name
    let namesKey = channel.starts(with: "__keyspace@".utf8)
    guard namesKey || channel.starts(with: "__keyevent@".utf8) else { return nil }
    let digits = channel.dropFirst("__keyspace@".utf8.count).prefix { $0 != UInt8(ascii: "_") }
    return Int(String(decoding: digits, as: UTF8.self)).map { database in
      (database, namesKey ? Array(channel[digits.endIndex...].dropFirst(3)) : message.text)
    }
  }

  private static func message(
    _ kind: String, _ database: Int, _ subject: [UInt8], _ text: [UInt8]
  ) -> ChannelMessage {
    ChannelMessage(
      channel: Subscription(kind: .channel, name: Array("__\(kind)@\(database)__:".utf8) + subject),
      text: text)
  }
}
