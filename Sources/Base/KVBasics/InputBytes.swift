extension [UInt8] {
  /// Appends new bytes of a connection, of which the first `read` bytes are already processed.
  ///
  /// Removes the processed bytes when nothing else is left, or when they are the larger part. So
  /// each byte is moved once on average, however small the pieces are. `read` is set to the
  /// beginning of the remaining bytes.
  package mutating func append(_ piece: [UInt8], read: inout Int) {
    if read == count {
      self = piece
      read = 0
      return
    }
    if read > count / 2 {
      removeSubrange(..<read)
      read = 0
    }
    append(contentsOf: piece)
  }
}
