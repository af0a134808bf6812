import KVEtcdMessages
import Testing

@testable import KVSimulation

/// Which refusals of writes under a lock the model accepts.
struct NamespaceModelTests {
  private static let lock = Array("lock".utf8)
  private static let skipped: Int64 = 1 << 32
  private let model = NamespaceModel(driftPPM: 0)

  /// Puts a key, which the store says has led to this revision, and returns what is wrong.
  private func put(_ key: [UInt8], at revision: Int64) -> String? {
    var (operation, request) = (RequestOp(), PutRequest())
    request.key = key
    operation.put = request
    return model.apply(.keys(operation), NamespaceResult(.response([]), at: revision), now: 0)
  }

  init() { #expect(put(Self.lock, at: 2) == nil) }

  @Test func aRefusalUnderAHeldLockIsWrong() {
    model.takeRefusal(under: Self.lock, token: 2)
    #expect(put([1], at: 3) == "a write under the held lock 2 was refused")
  }

  @Test func aRefusalWithAnotherTokenIsRight() {
    model.takeRefusal(under: Self.lock, token: 1)
    #expect(put([1], at: 3) == nil)
  }

  @Test func aSkipExplainsRefusalsBeforeAndAfterItShows() {
    model.takeRefusal(under: Self.lock, token: 2)
    #expect(put([1], at: Self.skipped) == nil)
    model.takeRefusal(under: Self.lock, token: 2)
    #expect(put([1], at: Self.skipped + 1) == nil)
  }

  @Test func aSkipExplainsNoRefusalUnderALaterLock() {
    #expect(put([1], at: Self.skipped) == nil)
    model.takeRefusal(under: [1], token: Self.skipped)
    #expect(put([2], at: Self.skipped + 1) != nil)
  }
}
