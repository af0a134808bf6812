import Glibc

/// The account of a ``LuaState``'s allocator. It is plain memory, because counting references to an
/// object would double the cost of each allocation.
struct LuaMemory {
  /// The ``LuaState``, once it exists.
  var owner: UnsafeMutableRawPointer?
  let bytesMax: Int
  var bytes = 0
  /// A limit for the present call.
  var bytesGranted = Int.max
  /// Whether that call was refused memory only because it was granted too little.
  var lacksMemory = false
  /// Whether nothing may be refused now.
  var isPatient = true

  /// Its first argument points to a `LuaMemory`.
  static let allocate: LuaLibrary.Allocator = { place, old, oldSize, newSize in
    let growth = newSize - (old == nil ? 0 : oldSize)
    guard place?.assumingMemoryBound(to: LuaMemory.self).pointee.grow(by: growth) == true else {
      return nil
    }
    if newSize > 0 { return old == nil ? malloc(newSize) : realloc(old, newSize) }
    free(old)
    return nil
  }

  private mutating func grow(by growth: Int) -> Bool {
    if growth > 0, !isPatient, bytes + growth > min(bytesMax, bytesGranted) {
      if bytes + growth <= bytesMax { lacksMemory = true }
      return false
    }
    bytes += growth
    return true
  }
}
