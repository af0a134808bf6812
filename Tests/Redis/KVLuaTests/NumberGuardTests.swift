import Testing

/// Numbers of a script that do not fit the integers of C or Swift.
@Suite(.enabled(if: Bench.hasLua)) struct NumberGuardTests {
  @Test(arguments: [
    ("unpack({7}, 2^32 + 1, 2^32 + 1)", "#2 to 'unpack' (number out of range)"),
    ("unpack({7}, 2^31, 2^31 - 1)", "#2 to 'unpack' (number out of range)"),
    ("unpack({7}, '4294967297')", "#2 to 'unpack' (number out of range)"),
    ("unpack({7}, 0, -2^31 - 1)", "#3 to 'unpack' (number out of range)"),
    ("unpack({7}, 0/0, 1)", "#2 to 'unpack' (number out of range)"),
    ("unpack({7}, false)", "#2 to 'unpack' (number expected, got boolean)"),
    ("table.insert({}, 2^32 - 5, 1)", "#2 to 'insert' (number out of range)"),
    ("table.insert({}, '-500000', 1)", "#2 to 'insert' (position out of bounds)"),
    ("table.remove({7}, 2^32 + 1)", "#2 to 'remove' (number out of range)"),
    ("string.rep('a', 3 - 2^32)", "#2 to 'rep' (number out of range)"),
    ("collectgarbage('step', 1/0)", "#2 to 'collectgarbage' (number out of range)"),
    ("redis.setresp(0/0)", "must be 2 or 3"), ("redis.setresp(1e300)", "must be 2 or 3"),
    ("cjson.encode_sparse_array(false, 0) cjson.encode({[2^62] = 1})", "too long"),
  ])
  func numbersOutOfRangeAreRefused(script: String, error: String) throws {
    var bench = try Bench()
    let reply = bench.eval(script)
    #expect(reply.contains(error), "\(reply)")
  }

  @Test(arguments: [
    ("return table.concat({unpack({1, 2, 3}, '2', 3.9)})", "'23'"),
    ("return table.concat({unpack({1, 2, 3}, nil, 2)})", "'12'"),
    ("return select('#', unpack({}, -1.5))", "2"),
    ("local t = {1, 2} table.insert(t, '1.5', 0) return table.concat(t)", "'012'"),
    ("local t = {1, 2, 3} return table.remove(t, 1) .. table.remove(t) .. #t", "'131'"),
    ("return ('ab'):rep('2.5') .. ('c'):rep(-1)", "'abab'"),
    (
      "local t = {} for i = 1, 3e5 do t[i] = i end table.insert(t, 2, 0) "
        + "return table.concat({table.remove(t, 1), t[1], t[2], t[#t], #t}, ' ')",
      "'1 0 2 300000 300000'"
    ),
  ])
  func numbersInRangeAreConvertedAsByTheLibrary(script: String, result: String) throws {
    var bench = try Bench()
    #expect(bench.eval(script) == result)
  }

  @Test(.timeLimit(.minutes(1)), arguments: ["table.insert(t, 1, 0)", "table.remove(t, 1)"])
  func aShiftInASparseTableCanBeKilled(call: String) throws {
    var bench = try Bench()
    // The search for the length doubles its index, from the end of the array part on.
    let elements = "1, 1, 1, 1, " + (0...27).map { "[\(5 << $0)] = 1" }.joined(separator: ", ")
    #expect(bench.eval("return #{\(elements)}") == "\(5 << 27)")
    bench.stop.stop(1)
    #expect(bench.eval("local t = {\(elements)} \(call)").contains("SCRIPT KILL"))
  }
}
