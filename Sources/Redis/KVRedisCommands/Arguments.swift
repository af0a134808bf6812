import KVRESP

/// The name of an option in lower case, up to a NUL, because Redis compares C strings.
package func option(_ bytes: [UInt8]) -> String { bytes.withUnsafeBytes { option($0) } }

/// The name of an option in lower case, up to a NUL, because Redis compares C strings.
package func option(_ bytes: UnsafeRawBufferPointer) -> String {
  // Short names need no memory of their own in this way.
  let count = bytes.firstIndex(of: 0) ?? bytes.count
  return String(unsafeUninitializedCapacity: count) { text in
    for place in 0..<count { text.initializeElement(at: place, to: asciiLowercased(bytes[place])) }
    return count
  }
}

func integer(_ bytes: [UInt8]) throws(CommandError) -> Int64 {
  guard let value = strictInteger(bytes) else { throw .notAnInteger }
  return value
}
