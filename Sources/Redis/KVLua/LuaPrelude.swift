/// The environment of scripts, written in Lua. It is loaded once; scripts cannot change it.
///
/// The system's library may lack corrections that Redis has made in its own copy of Lua. What
/// scripts can reach here avoids each of these faults, as the comments say.
enum LuaPrelude {
  static let text = """
    \(LuaFunction.constants)
    local native, error, pcall, select, type = native, error, pcall, select, type
    local tostring, tonumber, next = tostring, tonumber, next
    local rawget, rawset, rawpairs = rawget, rawset, pairs
    local getinfo, setfenv, compile, setmetatable = debug.getinfo, setfenv, loadstring, setmetatable
    local sub, byte, rep = string.sub, string.byte, string.rep
    local concat, insert, each = table.concat, table.insert, string.gmatch
    local spread, collect, modf = unpack, collectgarbage, math.modf

    -- The innermost line of the script that runs, and what it has called.
    local function place()
      for level = 3, 100 do
        local info = getinfo(level, 'Sl')
        if not info then return end
        if info.source == '@user_script' and info.currentline > 0 then
          return info, getinfo(level - 1, 'n')
        end
      end
    end
    -- Raises an error as a function of Lua's own does. The text of a method is not counted among
    -- its arguments.
    local function fail(text)
      local info, called = place()
      if called and called.namewhat == 'method' then
        local number = text:match('^bad argument #(%d+)')
        if number then text = text:gsub('%d+', number - 1, 1) end
      end
      error(info and 'user_script:' .. info.currentline .. ': ' .. text or text, 0)
    end
    local function wrong(number, name, wanted, value)
      fail("bad argument #" .. number .. " to '" .. name .. "' (" .. wanted .. " expected, got "
        .. (value == nil and 'no value' or type(value)) .. ")")
    end
    -- Returns what a function of the server has returned, or raises its error.
    local function check(isWell, ...)
      if isWell then return ... end
      fail((...))
    end
    -- Functions of `redis` raise tables.
    local function checkTable(isWell, ...)
      if isWell then return ... end
      error({err = 'ERR ' .. (...)}, 0)
    end
    local function text(value, number, name)
      if type(value) == 'string' then return value end
      if type(value) == 'number' then return tostring(value) end
      wrong(number, name, 'string', value)
    end
    -- The library converts strings to numbers, and cuts numbers to 32 bits. So a guard checks the
    -- result of `integer`, and passes that on instead of the original argument.
    local function integer(value, number, name)
      local whole = modf(tonumber(value) or wrong(number, name, 'number', value))
      if whole > -2^31 and whole < 2^31 then return whole end
      fail("bad argument #" .. number .. " to '" .. name .. "' (number out of range)")
    end

    -- Searches: Lua's own cannot be ended, and long patterns overflow the stack.
    function string.find(...) return check(native(do_find, ...)) end
    function string.match(...) return check(native(do_match, ...)) end
    function string.gmatch(s, p)
      s, p = text(s, 1, 'gmatch'), text(p, 2, 'gmatch')
      local from = 1
      local function pass(isWell, first, last, ...)
        if not isWell then fail(first) end
        if not first then return end
        from = last < first and first + 1 or last + 1
        return ...
      end
      return function() return pass(native(do_step, s, p, from, false)) end
    end
    string.gfind = string.gmatch
    function string.gsub(s, p, other, most)
      local kind = type(other)
      if kind == 'string' or kind == 'number' then
        return check(native(do_replace, s, p, other, most))
      end
      s, p = text(s, 1, 'gsub'), text(p, 2, 'gsub')
      if kind ~= 'table' and kind ~= 'function' then
        fail("bad argument #3 to 'gsub' (string/function/table expected)")
      end
      local parts, count, from, isAnchored = {}, 0, 1, byte(p) == 94
      local function pass(isWell, first, last, capture, ...)
        if not isWell then fail(first) end
        if not first then return end
        local value
        if kind == 'table' then value = other[capture] else value = other(capture, ...) end
        if not value then
          value = sub(s, first, last)
        elseif type(value) ~= 'string' and type(value) ~= 'number' then
          fail('invalid replacement value (a ' .. type(value) .. ')')
        end
        return first, last, value
      end
      most = most or #s + 1
      while count < most and from <= #s + 1 do
        local first, last, value = pass(native(do_step, s, p, from, true))
        if not first then break end
        count = count + 1
        parts[#parts + 1] = sub(s, from, first - 1)
        parts[#parts + 1] = value
        from = last + 1
        if last < first then
          parts[#parts + 1] = sub(s, first, first)
          from = first + 1
        end
        if isAnchored then break end
      end
      parts[#parts + 1] = sub(s, from)
      return concat(parts), count
    end
    -- Loops in C that no limit ends.
    function string.rep(s, count)
      s = text(s, 1, 'rep')
      if s == '' and tonumber(count) then return '' end
      return rep(s, integer(count, 2, 'rep'))
    end

    local hidden = {}
    local function refuse() fail('Attempt to modify a readonly table') end
    -- For functions that change a table past its metatable.
    local function admit(list, name)
      if type(list) ~= 'table' then wrong(1, name, 'table', list) end
      if hidden[list] then error({err = 'ERR Attempt to modify a readonly table'}, 0) end
    end
    -- A table that scripts can only read.
    local function protect(real)
      local shown = setmetatable({}, {__index = real, __newindex = refuse, __metatable = false})
      hidden[shown] = real
      return shown
    end
    -- A table with 32 elements can have a length above 2^29. Long shifts run in Lua, where they can
    -- be interrupted.
    local shiftMax, remove = 2^18, table.remove
    function table.insert(list, ...)
      admit(list, 'insert')
      if select('#', ...) ~= 2 then return insert(list, ...) end
      local position, value = ...
      position = integer(position, 2, 'insert')
      if position < -shiftMax then fail("bad argument #2 to 'insert' (position out of bounds)") end
      if #list - position < shiftMax then return insert(list, position, value) end
      for index = #list, position, -1 do rawset(list, index + 1, rawget(list, index)) end
      rawset(list, position, value)
    end
    function table.remove(list, position)
      if type(list) ~= 'table' then wrong(1, 'remove', 'table', list) end
      if position == nil then return remove(list) end
      position = integer(position, 2, 'remove')
      if position < 1 or #list - position < shiftMax then return remove(list, position) end
      local value = rawget(list, position)
      for index = position, #list do rawset(list, index, rawget(list, index + 1)) end
      return value
    end

    local environment
    local globals = {
      assert = assert, coroutine = protect(coroutine), error = error, gcinfo = gcinfo,
      getmetatable = getmetatable, ipairs = ipairs, next = next, rawequal = rawequal,
      select = select, tonumber = tonumber, tostring = tostring, type = type, _VERSION = _VERSION,
      string = protect(string), table = protect(table),
    }
    function globals.pairs(list)
      if type(list) ~= 'table' then wrong(1, 'pairs', 'table', list) end
      local real = hidden[list]
      if not real then return rawpairs(list) end
      local copy = {}
      for name, value in next, real do copy[name] = value end
      return next, copy, nil
    end
    function globals.rawget(list, name)
      if type(list) ~= 'table' then wrong(1, 'rawget', 'table', list) end
      return rawget(hidden[list] or list, name)
    end
    function globals.rawset(list, name, value)
      admit(list, 'rawset')
      return rawset(list, name, value)
    end
    function globals.setmetatable(list, other)
      admit(list, 'setmetatable')
      if other ~= nil and type(other) ~= 'table' then
        fail("bad argument #2 to 'setmetatable' (nil or table expected)")
      end
      return setmetatable(list, other)
    end
    function globals.collectgarbage(what, size)
      if what == nil or what == 'collect' or what == 'count' or what == 'step' then
        return collect(what, size and integer(size, 2, 'collectgarbage'))
      end
      return 0
    end
    -- As in Redis, the error of a command is a text here.
    function globals.pcall(...)
      local function finish(isWell, problem, ...)
        if not isWell and type(problem) == 'table' and type(problem.err) == 'string' then
          problem = problem.err
        end
        return isWell, problem, ...
      end
      return finish(pcall(...))
    end
    -- A handler of Lua's own xpcall runs where no hook can end it.
    function globals.xpcall(f, handler)
      local function finish(isWell, ...)
        if isWell then return true, ... end
        return false, handler(...)
      end
      return finish(pcall(f))
    end
    -- CVE-2025-46817: the number of values overflows.
    function globals.unpack(list, ...)
      local first, last = ...
      if type(list) ~= 'table' then wrong(1, 'unpack', 'table', list) end
      -- The stack of a function has 8000 places, also for its arguments.
      local room = 7999 - select('#', ...)
      local span = (last and tonumber(last) or #list) - (first and tonumber(first) or 1)
      if span >= room then fail('too many results to unpack') end
      if first == nil and last == nil then return spread(list) end
      first = first == nil and 1 or integer(first, 2, 'unpack')
      if last == nil then return spread(list, first) end
      return spread(list, first, integer(last, 3, 'unpack'))
    end
    -- CVE-2025-46818: the metatable of all texts belongs to every script.
    getmetatable('').__metatable = false
    -- CVE-2025-49844: the name of a chunk is freed while the parser needs it. This one is a
    -- constant, and stays. Compiled code can do anything to the process.
    function globals.loadstring(code)
      code = text(code, 1, 'loadstring')
      if byte(code) == 27 then return nil, 'compiled code is not allowed' end
      local f, reason = compile(code, '@user_script')
      if not f then return nil, reason end
      return setfenv(f, environment)
    end
    function globals.load(read)
      local parts = {}
      while true do
        local part = read()
        if part == nil or part == '' then break end
        parts[#parts + 1] = part
      end
      return globals.loadstring(concat(parts))
    end

    function math.random(...) return check(native(do_random, ...)) end
    function math.randomseed(...) return check(native(do_seed, ...)) end
    globals.math = protect(math)
    globals.os = protect({clock = function() return check(native(do_clock)) end})

    -- CVE-2022-24834 and CVE-2024-31449 are in the C code of these libraries, which is not used.
    local function encoder(name)
      return function(...) return check(native(do_configure, name, ...)) end
    end
    globals.cjson = protect({
      encode = function(...) return check(native(do_encode, ...)) end,
      decode = function(...) return check(native(do_decode, ...)) end,
      null = null, _NAME = 'cjson', _VERSION = '2.1.0',
      encode_sparse_array = encoder('encode_sparse_array'),
      encode_max_depth = encoder('encode_max_depth'),
      decode_max_depth = encoder('decode_max_depth'),
      encode_number_precision = encoder('encode_number_precision'),
      encode_keep_buffer = encoder('encode_keep_buffer'),
      encode_invalid_numbers = encoder('encode_invalid_numbers'),
      decode_invalid_numbers = encoder('decode_invalid_numbers'),
    })
    globals.cmsgpack = protect({
      pack = function(...) return check(native(do_packMessages, ...)) end,
      unpack = function(...) return check(native(do_unpackMessages, 'unpack', ...)) end,
      unpack_one = function(...) return check(native(do_unpackMessages, 'unpack_one', ...)) end,
      unpack_limit = function(...) return check(native(do_unpackMessages, 'unpack_limit', ...)) end,
      _NAME = 'cmsgpack', _VERSION = 'lua-cmsgpack 0.4.0',
    })
    globals.struct = protect({
      pack = function(...) return check(native(do_pack, ...)) end,
      unpack = function(...) return check(native(do_unpack, ...)) end,
      size = function(...) return check(native(do_size, ...)) end,
    })
    local bit = {}
    local names = 'tobit bnot bswap tohex band bor bxor lshift rshift arshift rol ror'
    for name in each(names, '%a+') do
      bit[name] = function(...) return check(native(do_bits, name, ...)) end
    end
    globals.bit = protect(bit)

    \(functions)
    local function reply(field, mark)
      return function(...)
        local value = ...
        if select('#', ...) ~= 1 or type(value) ~= 'string' then
          return {err = 'ERR wrong number or type of arguments'}
        end
        if field == 'err' then
          if byte(value) == 45 then value = sub(value, 2) end
          if not value:find(' ', 1, true) then value = 'ERR ' .. value end
        end
        return {[field] = value}
      end
    end
    globals.redis = protect({
      register_function = register,
      call = function(...)
        if registered then lack('call') end
        local isWell, answer = native(do_send, ...)
        if isWell then return answer end
        error(answer, 0)
      end,
      pcall = function(...)
        if registered then lack('pcall') end
        local _, answer = native(do_send, ...)
        return answer
      end,
      error_reply = reply('err'), status_reply = reply('ok'),
      sha1hex = function(...) return checkTable(native(do_digest, ...)) end,
      log = function(...) return checkTable(native(do_log, ...)) end,
      setresp = function(...) return checkTable(native(do_setVersion, ...)) end,
      acl_check_cmd = function(...) return checkTable(native(do_isAllowed, ...)) end,
      -- What a script writes is always replicated as a whole.
      replicate_commands = function() return true end,
      -- Scripts use this to keep temporary keys from replicas, and work the same without it.
      set_repl = function(what)
        if type(what) ~= 'number' or what < 0 or what > 3 then
          error({err = 'ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or '
            .. 'REPL_NONE.'}, 0)
        end
      end,
      breakpoint = function() return false end, debug = function() end,
      LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
      REPL_NONE = 0, REPL_AOF = 1, REPL_SLAVE = 2, REPL_REPLICA = 2, REPL_ALL = 3,
      REDIS_VERSION = version, REDIS_VERSION_NUM = versionNumber,
    })
    -- Valkey's name for the same table.
    globals.server = globals.redis

    environment = setmetatable({}, {
      __index = setmetatable(globals, {
        __index = function(_, name)
          fail("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'")
        end,
      }),
      __newindex = refuse, __metatable = protect({}),
    })
    hidden[environment] = globals
    globals._G = environment

    -- Adds to an error where it was raised.
    local function describe(problem)
      local info = place()
      if type(problem) ~= 'table' then problem = {err = 'ERR ' .. tostring(problem)} end
      if info and not hidden[problem] then
        rawset(problem, 'source', 'user_script')
        rawset(problem, 'line', info.currentline)
      end
      return problem
    end
    -- The functions above, whose callers must stay known. A tail call forgets none of Lua's own.
    local written = {}
    for _, library in rawpairs(globals) do
      provided[library] = true
      for name, value in rawpairs(library ~= environment and hidden[library] or {}) do
        provided[value] = true
        if type(value) == 'function' and getinfo(value, 'S').what == 'Lua' then
          written[#written + 1] = name
        end
      end
    end
    return environment, globals, describe, invoke, loaded, concat(written, ' ')
    """
}
