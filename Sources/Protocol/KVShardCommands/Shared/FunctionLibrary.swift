import KVBasics
import KVRESP
import KVRedisCommands

/// A library of functions in Lua. Clients call them by name with FCALL.
package struct FunctionLibrary: Hashable, Sendable {
  package struct Function: Hashable, Sendable {
    package let name: [UInt8]
    package let description: [UInt8]?
    package let flags: [[UInt8]]

    package init(name: [UInt8], description: [UInt8]?, flags: [[UInt8]]) {
      self.name = name
      self.description = description
      self.flags = flags
    }

    package var isReadOnly: Bool { flags.contains { $0.elementsEqual("no-writes".utf8) } }
  }

  package let name: [UInt8]
  package let code: [UInt8]
  package let functions: [Function]
  /// The SHA-1 of ``code``.
  package let digest: SHA1

  package var key: LibraryKey { LibraryKey(name: name) }

  /// What a stored library ends with, after the length of its description.
  private static let mark: [UInt8] = [0] + Array("lib".utf8)

  package init(name: [UInt8], code: [UInt8], functions: [Function]) {
    self.name = name
    self.code = code
    digest = SHA1(of: code)
    self.functions = functions
  }

  /// The form among the texts of scripts: the code and a description of its functions.
  package var stored: [UInt8] {
    var writer = ByteWriter()
    writer.blob(name)
    writer.varint(functions.count)
    for function in functions {
      writer.blob(function.name)
      writer.varint(function.flags.count)
      for flag in function.flags { writer.blob(flag) }
      writer.u8(function.description == nil ? 0 : 1)
      if let description = function.description { writer.blob(description) }
    }
    let length = withUnsafeBytes(of: UInt32(writer.count).littleEndian) { Array($0) }
    return code + writer.bytes + length + Self.mark
  }

  /// `nil`: this is a script.
  package init?(stored: [UInt8]) {
    guard stored.suffix(4).elementsEqual(Self.mark), stored.count >= 8 else { return nil }
    let length = stored.dropLast(4).suffix(4).reversed().reduce(0) { $0 << 8 | Int($1) }
    guard length <= stored.count - 8 else { return nil }
    code = Array(stored.dropLast(8 + length))
    digest = SHA1(of: code)
    var reader = ByteReader(Array(stored.dropLast(8).suffix(length)))
    do throws(ByteError) {
      name = try reader.blob("library")
      var functions: [Function] = []
      for _ in 0..<(try reader.count("functions", limit: reader.remaining)) {
        let name = try reader.blob("function")
        var flags: [[UInt8]] = []
        for _ in 0..<(try reader.count("flags", limit: reader.remaining)) {
          flags.append(try reader.blob("flag"))
        }
        let hasDescription = try reader.u8("description") == 1
        functions.append(
          Function(
            name: name, description: hasDescription ? try reader.blob("description") : nil,
            flags: flags))
      }
      self.functions = functions
    } catch {
      return nil
    }
  }

  /// The name in the first line of the code.
  package static func name(in code: [UInt8]) throws(CommandError) -> [UInt8] {
    guard code.starts(with: Array("#!".utf8)) else {
      throw CommandError("ERR Missing library metadata")
    }
    let words = code.dropFirst(2).prefix { $0 != 0x0A && $0 != 0x0D }.split(separator: 0x20)
    guard let engine = words.first, option(Array(engine)) == "lua" else {
      throw CommandError("ERR Engine '", bytes: Array(words.first ?? []), "' not found")
    }
    var name: [UInt8]?
    for word in words.dropFirst() {
      guard option(Array(word.prefix(5))) == "name=" else {
        throw CommandError("ERR Invalid metadata value given: ", bytes: Array(word))
      }
      name = Array(word.dropFirst(5))
    }
    guard let name else { throw CommandError("ERR Library name was not given") }
    let isWord = name.allSatisfy {
      (0x30...0x39) ~= $0 || (0x41...0x5A) ~= $0 || (0x61...0x7A) ~= $0 || $0 == 0x5F
    }
    guard isWord, !name.isEmpty else {
      throw CommandError(
        "ERR Library names can only contain letters, numbers, or underscores(_) and must be at "
          + "least one character long")
    }
    return name
  }

  /// Its part of the answer to FUNCTION LIST.
  package func reply(withCode: Bool) -> RESPReply {
    let functions = functions.map { function in
      RESPReply.map([
        .init(.bulk("name"), .bulk(function.name)),
        .init(.bulk("description"), function.description.map { .bulk($0) } ?? .null),
        .init(.bulk("flags"), .set(function.flags.map { .bulk($0) })),
      ])
    }
    return .map(
      [
        .init(.bulk("library_name"), .bulk(name)), .init(.bulk("engine"), .bulk("LUA")),
        .init(.bulk("functions"), .array(functions)),
      ] + (withCode ? [.init(.bulk("library_code"), .bulk(code))] : []))
  }
}
