import Basics
import RDB
import RESP
import RedisCommands

/// A library of functions in Lua. Clients call them by name with FCALL.
struct FunctionLibrary: Hashable, Sendable {
  struct Function: Hashable, Sendable {
    let name: [UInt8]
    let description: [UInt8]?
    let flags: [[UInt8]]

    var isReadOnly: Bool { flags.contains(Array("no-writes".utf8)) }
  }

  let name: [UInt8]
  let code: [UInt8]
  let functions: [Function]

  var key: LibraryKey { LibraryKey(name: name) }

  /// What a stored library ends with, after the length of its description.
  private static let mark: [UInt8] = [0] + Array("lib".utf8)

  init(name: [UInt8], code: [UInt8], functions: [Function]) {
    self.name = name
    self.code = code
    self.functions = functions
  }

  /// The form among the texts of scripts: the code and a description of its functions.
  var stored: [UInt8] {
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
  init?(stored: [UInt8]) {
    guard stored.suffix(4).elementsEqual(Self.mark), stored.count >= 8 else { return nil }
    let length = stored.dropLast(4).suffix(4).reversed().reduce(0) { $0 << 8 | Int($1) }
    guard length <= stored.count - 8 else { return nil }
    code = Array(stored.dropLast(8 + length))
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
  static func name(in code: [UInt8]) throws(CommandError) -> [UInt8] {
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
  func reply(withCode: Bool) -> RESPReply {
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

extension ScriptRun {
  /// FUNCTION RESTORE. If a library cannot be loaded, nothing changes.
  package mutating func restoreLibraries(
    _ payload: [UInt8], _ policy: ScriptCommand.RestorePolicy, _ engine: inout some ScriptEngine
  ) -> RESPReply {
    guard let libraries = RDBPayload.libraries(payload) else {
      return .error("ERR DUMP payload version or checksum are wrong")
    }
    if policy == .flush, !stage.libraries.allSatisfy({ isRepeat(of: $0, libraries) }) {
      return .error("ERR delete the libraries with FUNCTION FLUSH before you restore others")
    }
    let before = self
    let names = libraries.map { option((try? FunctionLibrary.name(in: $0)) ?? []) }
    for (place, code) in libraries.enumerated() {
      let reply = loadLibrary(
        code, isReplacing: policy == .replace, &engine,
        ignoring: policy == .replace ? names[place...] : [])
      if reply.isError {
        self = before
        return reply
      }
    }
    return .ok
  }

  /// FUNCTION LOAD: the answer is the library's name.
  /// - Parameter replaced: libraries that are about to be replaced, whose functions it may take.
  package mutating func loadLibrary(
    _ code: [UInt8], isReplacing: Bool, _ engine: inout some ScriptEngine,
    ignoring replaced: ArraySlice<String> = []
  ) -> RESPReply {
    do throws(CommandError) {
      let name = try FunctionLibrary.name(in: code)
      let others = stage.libraries.filter { option($0.name) != option(name) }
      let present = stage.libraries.first { option($0.name) == option(name) }
      if !isReplacing, let present, !isRepeat(of: present, [code]) {
        throw CommandError("ERR Library '", bytes: name, "' already exists")
      }
      guard others.reduce(code.count, { $0 + $1.code.count }) <= ScriptTexts.bytesMax else {
        throw CommandError("ERR all libraries together can have \(ScriptTexts.bytesMax) bytes")
      }
      let functions = try functions(in: code, &engine)
      let staying = others.filter { !replaced.contains(option($0.name)) }
      let known = Set(staying.flatMap { $0.functions.map { option($0.name) } })
      for function in functions where known.contains(option(function.name)) {
        throw CommandError("ERR Function ", bytes: function.name, " already exists")
      }
      stage.add(FunctionLibrary(name: name, code: code, functions: functions).stored)
      return .bulk(name)
    } catch {
      return .error(error.text)
    }
  }

  /// Whether a client loads a library that has reached this group from another one before it.
  private func isRepeat(of library: FunctionLibrary, _ codes: [[UInt8]]) -> Bool {
    stage.machine.shared.awaitingRepeat.contains(library.key) && codes.contains(library.code)
  }

  private mutating func functions(
    in code: [UInt8], _ engine: inout some ScriptEngine
  ) throws(CommandError) -> [FunctionLibrary.Function] {
    stage.begin(isReadOnly: true, database: 0)
    var call = ScriptCall(text: code, digest: SHA1(of: code), keys: [], arguments: [])
    call.part = .functions
    let reply: RESPReply
    switch engine.run(call, on: &stage) {
    case .finished(.error(let text, _)): throw CommandError(text: text)
    case .finished(let found): reply = found
    case .ended(let error): throw error
    case .invalid(let error):
      let text = String(decoding: error.text, as: UTF8.self)
      throw CommandError(
        text.replacing("compiling script (new function)", with: "compiling function"))
    }
    guard case .array(let items) = reply, !items.isEmpty else {
      throw CommandError("ERR No functions registered")
    }
    var functions: [FunctionLibrary.Function] = []
    for case .array(let parts) in items {
      guard parts.count == 3, case .bulk(let name) = parts[0], case .array(let flags) = parts[2]
      else { continue }
      var description: [UInt8]?
      if case .bulk(let text) = parts[1] { description = text }
      functions.append(
        .init(
          name: name, description: description,
          flags: flags.compactMap { if case .bulk(let flag) = $0 { flag } else { nil } }))
    }
    return functions.sorted { $0.name.lexicographicallyPrecedes($1.name) }
  }
}
