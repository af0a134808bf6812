extension LuaPrelude {
  /// The part of the prelude that saves running a library for each call of a function.
  ///
  /// Each call must find the library's variables as its code has set them, because calls are
  /// repeated, discarded, and run in several threads and groups. So the functions are only kept
  /// while the calls leave everything that they can reach as it was.
  static let keptLibraries = """
    -- `loaded` has the libraries by their code. `provided` has the functions of the server.
    local loaded, provided = {}, {}
    local getupvalue, getmeta, rawequal = debug.getupvalue, debug.getmetatable, rawequal
    -- Comparing more values would take longer than running the library. Other scripts have that
    -- much less memory.
    local valuesMax, kilobytesMax = 1000, 256

    -- The variables and tables that a function can reach, with their values; nil: there are too
    -- many, or a coroutine hides some.
    local function record(callback)
      local variables, tables, queue, seen, room = {}, {}, {}, {}, valuesMax
      local function add(value)
        local kind = type(value)
        room = kind == 'thread' and -1 or room - 1
        if kind ~= 'table' and kind ~= 'function' then return end
        if seen[value] or provided[value] or hidden[value] then return end
        seen[value], queue[#queue + 1] = true, value
      end
      add(callback)
      for _, item in ipairs(queue) do
        if type(item) == 'table' then
          local values, count = {}, 0
          for key, value in next, item do
            values[key], count = value, count + 1
            add(key)
            add(value)
            if room < 0 then return end
          end
          add(getmeta(item))
          tables[#tables + 1] = {item, values, count, getmeta(item)}
        else
          local info = getinfo(item, 'Su')
          if info.what == 'C' then return end
          for number = 1, info.nups do
            local _, value = getupvalue(item, number)
            add(value)
            variables[#variables + 1] = {item, number, value}
          end
        end
        if room < 0 then return end
      end
      return {variables, tables}
    end

    local function isUnchanged(state)
      local variables, tables = state[1], state[2]
      for place = 1, #variables do
        local old = variables[place]
        local _, value = getupvalue(old[1], old[2])
        if not rawequal(value, old[3]) then return false end
      end
      for place = 1, #tables do
        local old = tables[place]
        local values, count = old[2], old[3]
        for key, value in next, old[1] do
          if not rawequal(value, values[key]) then return false end
          count = count - 1
        end
        if count ~= 0 or not rawequal(getmeta(old[1]), old[4]) then return false end
      end
      return true
    end

    local function callKept(chunk, name, keys, arguments)
      local library = loaded[chunk]
      if not library then
        library = {unkept = {}}
        loaded[chunk] = library
      end
      if library.unkept[name] then return load(chunk)[name][1](keys, arguments) end
      -- It is put back after the comparison, which a call that fails or is ended does not reach.
      local found, isSmall = library.found, true
      library.found = nil
      if not found then
        local before = collect('count')
        found = load(chunk)
        isSmall = collect('count') - before <= kilobytesMax
      end
      local item = found[name]
      item.state = item.state or isSmall and record(item[1])
      local result = item[1](keys, arguments)
      if item.state and isUnchanged(item.state) then
        library.found = found
      else
        library.unkept[name] = true
      end
      return result
    end
    """
}
