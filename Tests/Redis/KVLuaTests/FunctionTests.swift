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

  @Test func aLibraryRunsOnceUntilItIsReplaced() throws {
    var bench = try Bench()
    let code =
      "#!lua name=x\nlocal n = 0 redis.register_function('f', function() n = n + 1 return n end)"
    _ = bench.loadLibrary(code)
    #expect((1...3).map { _ in bench.ask("fcall", "f", "0") } == (1...3).map { .integer($0) })
    _ = bench.loadLibrary(code.replacing("n = 0", with: "n = 10"), isReplacing: true)
    #expect(bench.ask("fcall", "f", "0") == .integer(11))
  }

  @Test func aCallThatIsEndedLeavesNothingInVariables() throws {
    var bench = try Bench(bytesMax: 4 << 20)
    let code = """
      #!lua name=x
      local n = 0
      redis.register_function('f', function(_, args)
        n = n + 1
        return args[1] and string.rep('x', 8e6) or n
      end)
      """
    _ = bench.loadLibrary(code)
    #expect(bench.ask("fcall", "f", "0", "large").isError)
    // The next stage does not have the library, but the engine knows its text.
    _ = bench.ask("get", "k")
    _ = bench.loadLibrary(code)
    #expect(bench.ask("fcall", "f", "0") == .integer(1))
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
