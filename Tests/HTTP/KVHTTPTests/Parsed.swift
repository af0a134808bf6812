@testable import KVHTTP

/// A message as a parser gave it, with its body in one piece.
struct Message<Head: Equatable & Sendable>: Equatable {
  var head: Head
  var body: [UInt8] = []
  var trailers: HTTPFields?
  var isComplete: Bool { trailers != nil }
  var text: String { String(decoding: body, as: UTF8.self) }
}

/// What a parser made of a stream: its messages, and the error that ended it.
struct Parsed<Head: Equatable & Sendable>: Equatable {
  var messages: [Message<Head>] = []
  var failure: HTTPError?

  var heads: [Head] { messages.map(\.head) }
  var isComplete: Bool { failure == nil && messages.allSatisfy(\.isComplete) }

  /// Takes what a parser has; `next` is its function.
  mutating func read(_ next: () throws(HTTPError) -> HTTPPart<Head>?) {
    do throws(HTTPError) {
      while let part = try next() {
        switch part {
        case .head(let head): messages.append(Message(head: head))
        case .body(let bytes): messages[messages.count - 1].body += bytes
        case .end(let trailers): messages[messages.count - 1].trailers = trailers
        }
      }
    } catch {
      failure = error
    }
  }
}

extension Parsed<HTTPRequestHead> {
  init(_ pieces: [[UInt8]], limits: HTTPLimits = .standard) {
    var parser = HTTPRequestParser(limits: limits)
    for piece in pieces {
      parser.append(piece)
      read { () throws(HTTPError) in try parser.next() }
    }
  }

  init(_ text: String, limits: HTTPLimits = .standard) {
    self.init([Array(text.utf8)], limits: limits)
  }
}

extension Parsed<HTTPResponseHead> {
  init(
    _ pieces: [[UInt8]], isForHEAD: Bool = false, isFinished: Bool = false,
    limits: HTTPLimits = .standard
  ) {
    var parser = HTTPResponseParser(limits: limits)
    parser.isForHEAD = isForHEAD
    for piece in pieces {
      parser.append(piece)
      read { () throws(HTTPError) in try parser.next() }
    }
    guard isFinished else { return }
    parser.finish()
    read { () throws(HTTPError) in try parser.next() }
  }

  init(_ text: String, isForHEAD: Bool = false, isFinished: Bool = false) {
    self.init([Array(text.utf8)], isForHEAD: isForHEAD, isFinished: isFinished)
  }
}

extension HTTPFields {
  /// The lines as `name: value`.
  var texts: [String] {
    lines.map { line in
      [line.name, line.value].map { String(decoding: bytes[$0], as: UTF8.self) }
        .joined(separator: ": ")
    }
  }
}
