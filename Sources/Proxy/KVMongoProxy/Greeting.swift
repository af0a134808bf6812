/// What a client says about itself in its first message. An encrypted message says nothing.
struct Greeting: Equatable {
  /// Longer first messages are not read.
  static let bytesMax = 16 << 10
  /// MongoDB's limit for the name of an application.
  private static let applicationBytesMax = 128

  /// Whether this is a MongoDB message that a server will answer.
  var isReadable = false
  /// Whether the driver sent `loadBalanced: true`: it keeps cursors and transactions on their
  /// connections, and expects a `serviceId`.
  var isLoadBalanced = false
  var application = ""

  /// - Returns: `nil` while the message is incomplete.
  static func read(_ bytes: [UInt8]) -> Greeting? {
    guard bytes.count >= MongoMessage.headerBytes else { return nil }
    guard let message = MongoMessage(bytes), message.length <= bytesMax else { return Greeting() }
    guard bytes.count >= message.length else { return nil }
    guard let document = message.document(in: bytes) else { return Greeting() }
    let name = document.document("client")?.document("application")?.text("name") ?? ""
    return Greeting(
      isReadable: true, isLoadBalanced: document.isTrue("loadBalanced"),
      application: String(decoding: name.utf8.prefix(applicationBytesMax), as: UTF8.self))
  }
}
