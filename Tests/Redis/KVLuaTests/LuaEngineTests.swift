import KVBasics
import KVLua
import KVRESP
import KVRedisCommands
import ShardKV
import Testing

/// Scripts that want more than they should get, and what the next script finds.
@Suite(.enabled(if: Bench.hasLua)) struct LuaEngineTests {
  @Test(arguments: [
    "while true do end",
    "while true do pcall(function() while true do end end) end",
    "while true do xpcall(function() while true do end end, function() end) end",
    "local f = coroutine.wrap(function() while true do end end) while true do pcall(f) end",
    "return ('a'):rep(30):find(('a?'):rep(30) .. ('a'):rep(30))",
    "return ('a'):rep(100000):find(('a*'):rep(50) .. 'b')",
    "return ('a'):rep(2000000):find(('a'):rep(1000000) .. 'b', 1, true)",
    "return (('a'):rep(100000):gsub('a-b', ''))",
    "local t = {} table.sort(t) for i = 1, 1e15 do end",
  ])
  func endlessScriptsEndAndLeaveNothing(_ script: String) throws {
    var bench = try Bench()
    // A script notices that when it has run for a moment.
    bench.stop.stop(1)
    #expect(bench.eval("redis.call('set', 'a', 1) " + script).contains("SCRIPT KILL"))
    #expect(bench.run.isOver && bench.run.stage.entry == nil)
  }

  @Test(arguments: [
    "local t = {} while true do t[#t + 1] = ('x'):rep(1000) .. #t end",
    "local s = 'x' while true do s = s .. s end",
    "return ('x'):rep(1e9)",
  ])
  func scriptsThatFillMemoryEnd(_ script: String) throws {
    var bench = try Bench(bytesMax: 8 << 20)
    #expect(bench.eval("redis.call('set', 'a', 1) " + script).contains("bytes of memory"))
    #expect(bench.run.isOver && bench.run.stage.entry == nil)
  }

  /// A script may catch the error, and the next one has the memory again.
  @Test func memoryIsFreed() throws {
    var bench = try Bench(bytesMax: 8 << 20)
    for _ in 0..<20 {
      #expect(bench.eval("return (pcall(string.rep, 'x', 1e8))") == "\(RESPReply.null)")
      #expect(bench.eval("return #('x'):rep(2000000)") == "2000000")
    }
  }

  /// Whatever the script does with the error, because it would not have got one with more memory.
  @Test(arguments: [
    "return #('x'):rep(2000000)", "local _, s = pcall(string.rep, 'x', 2000000) return #s",
    "while not pcall(string.rep, 'x', 2000000) do end return 2000000",
  ])
  func aBatchCanLackMemory(_ script: String) throws {
    var bench = try Bench(bytesMax: 8 << 20)
    bench.engine.begin(batch: 2, growthMax: 1 << 20)
    #expect(bench.eval("return #('x'):rep(1000)") == "1000" && !bench.engine.lacksMemory)
    _ = bench.eval(script)
    _ = bench.eval("return 1")
    #expect(bench.engine.lacksMemory)
    bench.engine.begin(batch: 3, growthMax: 8 << 20)
    #expect(bench.eval(script) == "2000000" && !bench.engine.lacksMemory)
  }

  /// Scripts may use them as loops.
  @Test(arguments: [
    "local function f(n) if n == 0 then return 'end' end return f(n - 1) end return f(1000000)",
    "local t = {} function t.f(n) if n == 0 then return 'end' end return t.f(n - 1) end "
      + "return t.f(1000000)",
    "local t = {} function t:f(n) if n == 0 then return 'end' end return self:f(n - 1) end "
      + "return t:f(1000000)",
  ])
  func thereCanBeAnyNumberOfTailCalls(_ script: String) throws {
    var bench = try Bench()
    #expect(bench.eval(script) == "'end'")
  }

  /// Although these are tail calls, too.
  @Test(arguments: [
    "\nreturn redis.call('nosuch')", "local r = redis\nreturn r.call('nosuch')",
    "local r = redis\nlocal function f() return r.call('nosuch') end f()",
    "local s = 'a'\nreturn s:rep({})", "\nreturn cjson.decode('x')", "\nreturn unpack(1)",
  ])
  func errorsNameTheLineOfTheCall(_ script: String) throws {
    var bench = try Bench()
    #expect(bench.eval(script).contains("user_script:2"), "\(script)")
  }

  @Test func scriptsCannotChangeWhatOthersUse() throws {
    var bench = try Bench()
    for script in [
      "a = 1", "string.rep = 1", "redis.call = 1", "rawset(_G, 'a', 1)", "table.insert(redis, 1)",
      "setmetatable(_G, {})", "_G.pairs = nil", "string.x = 1",
    ] {
      #expect(bench.eval(script).contains("Attempt to modify a readonly table"), "\(script)")
    }
    _ = bench.eval("KEYS[1] = 5 ARGV.x = 5 local t = {} table.insert(t, 1)")
    #expect(bench.eval("return #KEYS + #ARGV + (ARGV.x or 0)") == "0")
    #expect(bench.eval("return a").contains("nonexistent global variable 'a'"))
    #expect(bench.eval("return os.execute == nil and os.clock() >= 0") == "1")
    for name in ["io", "require", "debug", "dofile", "loadfile", "newproxy", "setfenv"] {
      #expect(bench.eval("return \(name)").contains("nonexistent"), "\(name)")
    }
  }

  /// CVE-2025-46817, 46818, 46819 and 49844; 2022-24834, 2024-31449 and 2024-46981.
  @Test func knownFaultsOfTheLibraryAreOutOfReach() throws {
    var bench = try Bench()
    #expect(bench.eval("return {unpack({0, 0}, 0, 2147483647)}").contains("too many results"))
    #expect(bench.eval("return {unpack({0, 0}, -2147483648, 2147483647)}").contains("too many"))
    #expect(bench.eval("return select('#', unpack({}, 1, 7997))") == "7997")
    #expect(bench.eval("return unpack({}, 1, 7998)").contains("user_script:1: too many results"))
    #expect(
      bench.eval("return redis.pcall('none', unpack({}, 1, 7997)).err").contains("be strings"))
    #expect(bench.eval("return getmetatable('')") == "\(RESPReply.null)")
    #expect(bench.eval("return loadstring(string.dump(function() end))") == "\(RESPReply.null)")
    #expect(
      bench.eval(
        """
        local parts, done = {string.dump(function() end)}, 0
        return load(function() done = done + 1 return parts[done] end)
        """) == "\(RESPReply.null)")
    // The name of a chunk must survive collections while the parser works.
    #expect(
      bench.eval(
        """
        for size = 1, 200 do
          local code = ('local a%d = {1, 2, 3} '):rep(20):gsub('%%d', tostring(size)) .. 'return 7'
          collectgarbage('step')
          if loadstring(code)() ~= 7 then return 0 end
        end
        return 1
        """) == "1")
    #expect(bench.eval("return #cjson.encode(('\\1'):rep(1000000))") == "6000002")
    #expect(bench.eval("return bit.tohex(65535, -2147483648)") == "'0000FFFF'")
    // Destructors, which a script could only have with `newproxy`, run after everything else.
    #expect(bench.eval("return newproxy").contains("nonexistent"))
    #expect(bench.eval("return #[" + String(repeating: "=", count: 70_000) + "[a").contains("ERR"))
  }

  @Test func deepTablesAreRefused() throws {
    var bench = try Bench()
    // The innermost element is an error, as in Redis.
    let limit = Array("ERR reached lua stack limit".utf8)
    #expect(bench.eval("local t = {} t[1] = t return t").contains("error(\(limit),"))
    #expect(bench.eval("local t = {} t[1] = t t[2] = t return t").contains("ERR"))
    #expect(bench.eval("local t = {} t[1] = t return cjson.encode(t)").contains("nesting"))
    #expect(bench.eval("local t = {} t[1] = t return #cmsgpack.pack(t)") == "17")
    #expect(bench.eval("return #('('):rep(5000):rep(3)") == "15000")
    #expect(bench.eval("return ('x'):find(('('):rep(5000))").contains("too many captures"))
  }

  @Test func compiledScriptsAreForgottenWhenThereAreMany() throws {
    var bench = try Bench()
    for number in 0..<1_100 { #expect(bench.eval("return \(number)") == "\(number)") }
  }
}
