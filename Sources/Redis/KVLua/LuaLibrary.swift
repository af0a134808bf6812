import Glibc

/// The functions of the system's Lua 5.1 that scripts need (chapter 3 of its manual). They are
/// looked up when the first script arrives, so that nothing of the library is needed to build.
final class LuaLibrary: Sendable {
  typealias State = OpaquePointer
  typealias Function = @convention(c) (State) -> Int32
  typealias Hook = @convention(c) (State, UnsafeMutableRawPointer?) -> Void
  /// Takes a part of compiled code.
  typealias Writer =
    @convention(c) (State, UnsafeRawPointer?, Int, UnsafeMutableRawPointer?) -> Int32
  typealias Allocator =
    @convention(c) (
      UnsafeMutableRawPointer?, UnsafeMutableRawPointer?, Int, Int
    ) -> UnsafeMutableRawPointer?

  /// Positions that are not on the stack.
  static let registry: Int32 = -10_000
  static let globals: Int32 = -10_002
  /// Hooks that are called after a number of instructions.
  static let countMask: Int32 = 8
  static let collectAll: Int32 = 2
  /// The status of a call that needed more memory than the allocator gives.
  static let memoryError: Int32 = 4

  /// The types of values.
  enum Kind: Int32 {
    case null = 0
    case boolean, lightPointer, number, text, table, function, pointer, thread
  }

  let newState: @convention(c) (Allocator, UnsafeMutableRawPointer) -> State?
  let close: @convention(c) (State) -> Void
  let openLibraries: @convention(c) (State) -> Void
  let load: @convention(c) (State, UnsafePointer<CChar>?, Int, UnsafePointer<CChar>) -> Int32
  let dump: @convention(c) (State, Writer, UnsafeMutableRawPointer?) -> Int32
  let call: @convention(c) (State, Int32, Int32, Int32) -> Int32
  let allocator: @convention(c) (State, UnsafeMutablePointer<UnsafeMutableRawPointer?>) -> Allocator
  let top: @convention(c) (State) -> Int32
  let setTop: @convention(c) (State, Int32) -> Void
  let checkStack: @convention(c) (State, Int32) -> Int32
  let type: @convention(c) (State, Int32) -> Int32
  let toText: @convention(c) (State, Int32, UnsafeMutablePointer<Int>) -> UnsafePointer<CChar>?
  let toNumber: @convention(c) (State, Int32) -> Double
  let toBoolean: @convention(c) (State, Int32) -> Int32
  let pushNull: @convention(c) (State) -> Void
  let pushText: @convention(c) (State, UnsafePointer<CChar>?, Int) -> Void
  let pushNumber: @convention(c) (State, Double) -> Void
  let pushBoolean: @convention(c) (State, Int32) -> Void
  let pushPointer: @convention(c) (State, UnsafeMutableRawPointer?) -> Void
  let pushFunction: @convention(c) (State, Function, Int32) -> Void
  let pushCopy: @convention(c) (State, Int32) -> Void
  let newTable: @convention(c) (State, Int32, Int32) -> Void
  let next: @convention(c) (State, Int32) -> Int32
  let rawGet: @convention(c) (State, Int32) -> Void
  let rawSet: @convention(c) (State, Int32) -> Void
  let rawGetIndex: @convention(c) (State, Int32, Int32) -> Void
  let rawSetIndex: @convention(c) (State, Int32, Int32) -> Void
  let setEnvironment: @convention(c) (State, Int32) -> Int32
  let collect: @convention(c) (State, Int32, Int32) -> Int32
  let reference: @convention(c) (State, Int32) -> Int32
  let setHook: @convention(c) (State, Hook?, Int32, Int32) -> Int32
  /// `lua_error`. As a hook it raises an error without a frame of Swift's on the stack.
  let raise: Hook

  /// Why there is no library.
  struct Missing: Error, Sendable { let reason: String }

  static let shared = Result { () throws(Missing) in try LuaLibrary("liblua5.1.so.0") }

  private init(_ name: String) throws(Missing) {
    guard let library = dlopen(name, RTLD_NOW | RTLD_LOCAL) else {
      throw Missing(
        reason: "this server cannot run scripts, because it lacks the library \(name): install the "
          + "package liblua5.1-0 on every server of the group")
    }
    func find<Found>(_ symbol: String) throws(Missing) -> Found {
      guard let address = dlsym(library, symbol) else {
        throw Missing(reason: "this server cannot run scripts: \(name) has no \(symbol)")
      }
      return unsafeBitCast(address, to: Found.self)
    }
    newState = try find("lua_newstate")
    close = try find("lua_close")
    openLibraries = try find("luaL_openlibs")
    load = try find("luaL_loadbuffer")
    dump = try find("lua_dump")
    call = try find("lua_pcall")
    allocator = try find("lua_getallocf")
    top = try find("lua_gettop")
    setTop = try find("lua_settop")
    checkStack = try find("lua_checkstack")
    type = try find("lua_type")
    toText = try find("lua_tolstring")
    toNumber = try find("lua_tonumber")
    toBoolean = try find("lua_toboolean")
    pushNull = try find("lua_pushnil")
    pushText = try find("lua_pushlstring")
    pushNumber = try find("lua_pushnumber")
    pushBoolean = try find("lua_pushboolean")
    pushPointer = try find("lua_pushlightuserdata")
    pushFunction = try find("lua_pushcclosure")
    pushCopy = try find("lua_pushvalue")
    newTable = try find("lua_createtable")
    next = try find("lua_next")
    rawGet = try find("lua_rawget")
    rawSet = try find("lua_rawset")
    rawGetIndex = try find("lua_rawgeti")
    rawSetIndex = try find("lua_rawseti")
    setEnvironment = try find("lua_setfenv")
    collect = try find("lua_gc")
    reference = try find("luaL_ref")
    setHook = try find("lua_sethook")
    raise = try find("lua_error")
  }
}
