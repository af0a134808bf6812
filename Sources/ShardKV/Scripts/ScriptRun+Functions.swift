import KVBasics
import KVRDB
import KVRESP
import KVRedisCommands
import KVShardCommands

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
