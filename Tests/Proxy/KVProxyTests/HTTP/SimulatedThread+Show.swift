import KVLinks

// What a seed does that fails.
extension SimulatedThread {
  func show(_ input: LinkInput) {
    guard case .received(let id, let bytes) = input else { return show("\(input)", []) }
    show("received(\(id)", bytes)
  }

  func show(_ effect: LinkEffect) {
    guard case .send(let id, let bytes) = effect else { return show("\(effect)", []) }
    show("send(\(id)", bytes)
  }

  private func show(_ event: String, _ bytes: [UInt8]) {
    let text = String(decoding: bytes.prefix(200), as: UTF8.self).debugDescription
    let rest = bytes.isEmpty ? "" : ", \(bytes.count) bytes: \(text))"
    print("\(world.time.now / 1_000) us \(event)\(rest)")
  }
}
