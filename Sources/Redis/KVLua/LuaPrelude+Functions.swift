extension LuaPrelude {
  /// The part of the prelude that registers and calls the functions of libraries.
  static let functions = """
    -- Functions. A library registers them when it runs.
    local registered
    local function deny(text) error({err = 'ERR ' .. text}, 0) end
    local function lack(name)
      deny("Script attempted to access nonexistent global variable '" .. name .. "'")
    end
    local known = {['no-writes'] = 1, ['allow-oom'] = 1, ['allow-stale'] = 1, ['no-cluster'] = 1,
      ['allow-cross-slot-keys'] = 1}
    local fields = {function_name = 1, callback = 1, flags = 1, description = 1}
    local function register(...)
      if not registered then
        deny('redis.register_function can only be called on FUNCTION LOAD command')
      end
      local name, callback, flags, about = ...
      if select('#', ...) == 1 then
        if type(name) ~= 'table' then
          deny('calling redis.register_function with a single argument is only applicable to Lua '
            .. 'table (representing named arguments).')
        end
        local given = name
        for field in next, given do
          if not fields[field] then
            deny('unknown argument given to redis.register_function')
          end
        end
        name, callback = given.function_name, given.callback
        flags, about = given.flags, given.description
      elseif select('#', ...) ~= 2 then
        deny('wrong number of arguments to redis.register_function')
      end
      local isNamed = select('#', ...) == 1
      if type(name) ~= 'string' then
        deny((isNamed and 'function_name argument given' or 'first argument')
          .. ' to redis.register_function must be a string')
      end
      if type(callback) ~= 'function' then
        deny((isNamed and 'callback argument given' or 'second argument')
          .. ' to redis.register_function must be a function')
      end
      if about and type(about) ~= 'string' then
        deny('description argument given to redis.register_function must be a string')
      end
      if flags and type(flags) ~= 'table' then
        deny('flags argument to redis.register_function must be a table representing function '
          .. 'flags')
      end
      local list = {}
      for _, flag in ipairs(flags or {}) do
        if not known[flag] then deny('unknown flag given') end
        list[#list + 1] = flag
      end
      if not name:find('^[%w_]+$') then
        deny('Library names can only contain letters, numbers, or underscores(_) and must be at '
          .. 'least one character long')
      end
      if registered[name] then deny('Function already exists in the library') end
      registered[name] = {callback, about or false, list}
    end
    local function load(chunk)
      registered = {}
      local isWell, problem = pcall(setfenv(chunk, environment))
      local found = registered
      registered = nil
      if not isWell then error(problem, 0) end
      return found
    end
    \(keptLibraries)
    -- Without a name, it lists the functions.
    local function invoke(chunk, name, keys, arguments)
      -- The last library may have been interrupted.
      registered = nil
      if name then return callKept(chunk, name, keys, arguments) end
      local list = {}
      for name, item in next, load(chunk) do list[#list + 1] = {name, item[2], item[3]} end
      return list
    end
    """
}
