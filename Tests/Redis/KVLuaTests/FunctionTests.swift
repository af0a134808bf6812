import KVLua
import KVRESP
import Testing

/// Libraries of functions, with the real engine.
@Suite(.enabled(if: Bench.hasLua))
struct FunctionTests {
  private static let code = """
    #!lua name=counters
    local function add(keys, args) return redis.call('INCRBY', keys[1], args[1] or 1) end
    redis.register_function('add', add)
    redis.register_function{function_name='peek', callback=function(keys)
      return redis.call('GET', keys[1])
    end, flags={'no-writes'}, description='Reads.'}
    """

  @Test func functionsAreCalledByName() throws {
    var bench = try Bench()
    #expect(bench.loadLibrary(Self.code) == .bulk("counters"))
    #expect(bench.ask("fcall", "add", "1", "n", "5") == .integer(5))
    #expect(bench.ask("fcall", "add", "1", "n") == .integer(6))
    #expect(bench.ask("fcall_ro", "peek", "1", "n") == .bulk("6"))
    #expect(bench.ask("fcall_ro", "add", "1", "n").isError)
    #expect(bench.ask("fcall", "other", "0") == .error("ERR Function not found"))
  }

  @Test(arguments: [
    ("return 1", "Missing library metadata"), ("#!lua\nreturn 1", "Library name was not given"),
    ("#!lua name=a-b\nreturn 1", "letters, numbers"), ("#!lua name=x\nreturn 1", "No functions"),
    ("#!lua name=x\nredis.call('get','a')", "nonexistent global variable 'call'"),
    ("#!lua name=x\nredis.register_function()", "wrong number of arguments"),
    ("#!lua name=x\nredis.register_function('f', 1)", "must be a function"),
    ("#!lua name=x\nfoo(", "Error compiling"), ("#!js name=x\n1", "Engine 'js' not found"),
  ])
  func badLibrariesAreRefused(code: String, reason: String) throws {
    var bench = try Bench()
    guard case .error(let text, _) = bench.loadLibrary(code) else {
      Issue.record("\(code) was loaded")
      return
    }
    #expect(String(decoding: text, as: UTF8.self).contains(reason))
  }

  /// `started` differs each time the library runs.
  @Test func aLibraryRunsOnceWhileCallsLeaveItUnchanged() throws {
    var bench = try Bench()
    let code = """
      #!lua name=x
      local started, M, n, format = math.random(1e9), {limits = {1, 2}}, 0, string.format
      function M.show() return format('%d %d', started, M.limits[2]) end
      redis.register_function('f', function() return M.show() end)
      redis.register_function('count', function() n = n + 1 return n end)
      """
    _ = bench.loadLibrary(code)
    #expect(bench.ask("fcall", "count", "0") == .integer(1))
    let first = bench.ask("fcall", "f", "0")
    #expect(bench.ask("fcall", "count", "0") == .integer(1))
    #expect(!first.isError && bench.ask("fcall", "f", "0") == first)
    _ = bench.loadLibrary(code.replacing("1e9", with: "1"), isReplacing: true)
    #expect(bench.ask("fcall", "f", "0") == .bulk(Array("1 2".utf8)))
  }

  /// A call may be repeated or discarded, so none may see what another has left.
  @Test(arguments: [
    ("local n = 0", "n = n + 1 return n"),
    ("local n", "n = (n or 0) + 1 return n"),
    ("local n = 0 local function add() n = n + 1 return n end", "return add()"),
    ("local t = {}", "t[#t + 1] = 0 return #t"),
    ("local t = {0, 0}", "table.remove(t) return #t"),
    ("local t = {{n = 0}}", "t[1].n = t[1].n + 1 return t[1].n"),
    ("local t = {[{n = 0}] = 0}", "local k = next(t) k.n = k.n + 1 return k.n"),
    ("local t = {}", "local n = t.n or 1 setmetatable(t, {__index = {n = 2}}) return n"),
    ("local t = setmetatable({}, {n = 0})", "local m = getmetatable(t) m.n = m.n + 1 return m.n"),
    ("local t = {} for i = 1, 5000 do t[i] = 0 end", "t[5000] = t[5000] + 1 return t[5000]"),
    ("local digits = string.gmatch('123', '.')", "return tonumber(digits())"),
    ("local f = coroutine.wrap(function() coroutine.yield(1) return 2 end)", "return f()"),
    (
      "local c = coroutine.create(function() coroutine.yield(1) return 2 end)",
      "return select(2, coroutine.resume(c))"
    ),
  ])
  func eachCallFindsTheVariablesAsTheLibrarySetsThem(variables: String, body: String) throws {
    var bench = try Bench()
    _ = bench.loadLibrary(
      """
      #!lua name=x
      \(variables)
      local function run() \(body) end
      redis.register_function('f', function(_, args)
        if args[1] == 'nothing' then return 1 end
        local result = run()
        return args[1] == 'fail' and error('failed') or result
      end)
      """)
    for step in ["nothing", "fail", "run", "run", "nothing", "run"] {
      let reply = bench.ask("fcall", "f", "0", step)
      #expect(step == "fail" ? reply.isError : reply == .integer(1))
    }
  }

  @Test func aLibraryIsOnlyReplacedOnRequest() throws {
    var bench = try Bench()
    _ = bench.loadLibrary(Self.code)
    #expect(bench.loadLibrary(Self.code).isError)
    #expect(bench.loadLibrary(Self.code, isReplacing: true) == .bulk("counters"))
    let other = Self.code.replacing("counters", with: "others")
    #expect(bench.loadLibrary(other) == .error("ERR Function add already exists"))
    #expect(bench.eval("redis.register_function('f', function() end)").contains("FUNCTION LOAD"))
  }

  @Test(arguments: [
    "while true do end", "while true do pcall(function() while true do end end) end",
  ])
  func aLibraryThatDoesNotEndIsRefused(loop: String) throws {
    var bench = try Bench()
    #expect(
      bench.loadLibrary("#!lua name=endless\n" + loop)
        == .error("ERR Error registering functions: ERR FUNCTION LOAD timeout"))
    #expect(bench.loadLibrary(Self.code) == .bulk("counters"))
  }
}
