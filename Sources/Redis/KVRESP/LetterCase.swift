/// Converts an ASCII letter to lower case; other bytes do not change.
package func asciiLowercased(_ byte: UInt8) -> UInt8 { (0x41...0x5A) ~= byte ? byte | 0x20 : byte }
