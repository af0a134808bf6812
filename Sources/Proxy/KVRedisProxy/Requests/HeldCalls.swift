/// Commands that no node can carry out at the moment, until they are tried again. All wait equally
/// long.
struct HeldCalls: Sendable {
  struct Held: Sendable {
    let call: Call
    let bytes: [UInt8]
    let dueAt: UInt64
  }

  private var waiting = Line<Held>()

  var deadline: UInt64 { waiting.isEmpty ? .max : waiting[0].dueAt }

  mutating func add(_ call: Call, _ content: [UInt8], dueAt: UInt64) {
    waiting.append(Held(call: call, bytes: content, dueAt: dueAt))
  }

  mutating func takeDue(now: UInt64) -> Held? {
    guard !waiting.isEmpty, waiting[0].dueAt <= now else { return nil }
    let held = waiting[0]
    waiting.removeFirst()
    return held
  }
}
