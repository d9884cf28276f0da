// The Lua code that prepares the environment of scripts. Its arguments are a table of the libraries that are written in
// JavaScript, and two functions: `share` has the writes to tables reported, and
// `force` sets a global without a check. It returns the values of `places` (wasm-stack.ts).
import { redisVersion, redisVersionNumber } from '../../base/protocol/redis-version.ts'
import { knownFlags } from './cache.ts'

export const prelude = `
local libraries, share, force = ...
local format, getinfo, rawload, byte = string.format, debug.getinfo, loadstring, string.byte
local type, tostring, error, rawget, rawset, rawpcall, G = type, tostring, error, rawget, rawset, pcall, _G

for name in ('io os debug package require module dofile loadfile print'):gmatch('%a+') do G[name] = nil end
for name, functions in pairs(libraries) do
  G[name] = G[name] or {}
  for key, value in pairs(functions) do G[name][key] = value end
end

local redis = redis
cjson.null, cjson._NAME, cjson._VERSION = cjson.decode('null'), 'cjson', '2.1.0'
redis.LOG_DEBUG, redis.LOG_VERBOSE, redis.LOG_NOTICE, redis.LOG_WARNING = 0, 1, 2, 3
redis.REPL_NONE, redis.REPL_AOF, redis.REPL_SLAVE, redis.REPL_REPLICA, redis.REPL_ALL = 0, 1, 2, 2, 3
redis.REDIS_VERSION, redis.REDIS_VERSION_NUM = '${redisVersion}', ${redisVersionNumber}

-- Lua does not verify bytecode, so scripts may load only source text.
function loadstring(text, name)
  if type(text) == 'string' and byte(text) == 27 then return nil, 'bytecode cannot be loaded' end
  return rawload(text, name)
end
function load(read, name)
  local pieces = {}
  for piece in read do
    if piece == '' then break end
    pieces[#pieces + 1] = piece
  end
  return loadstring(table.concat(pieces), name or '=(load)')
end

-- redis.call raises a table, but scripts expect a message from pcall.
local function with_message(ok, ...)
  local fault = ...
  if not ok and type(fault) == 'table' and type(rawget(fault, 'err')) == 'string' then return false, fault.err end
  return ok, ...
end
function pcall(...) return with_message(rawpcall(...)) end

local function nonexistent(name)
  error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 3)
end

local function readonly() error('Attempt to modify a readonly table', 2) end

local function error_handler(fault)
  local message = 'ERR ' .. tostring(fault)
  if type(fault) == 'table' then message = rawget(fault, 'err') end
  for level = 2, 8 do
    local frame = getinfo(level, 'Sl')
    if frame and frame.currentline > 0 and frame.source ~= '=prelude' then
      return { message, frame.source .. ':' .. frame.currentline }
    end
  end
  return { message }
end

-- The library that is being loaded: a list of its functions, and their callbacks by their names in lower case.
local library
local known = { ${knownFlags.map((flag) => `['${flag}'] = true`).join(', ')} }
local function check(holds, message)
  if not holds then error({ err = 'ERR ' .. message:gsub('@', 'redis.register_function') }) end
end
local function is_text(value) return type(value) == 'string' or type(value) == 'number' end

local function named_arguments(given)
  check(type(given) == 'table', 'calling @ with a single argument is only applicable to Lua table (representing named arguments).')
  local named = {}
  for key, value in pairs(given) do
    check(is_text(key), 'named argument key given to @ is not a string')
    key = tostring(key):lower()
    if key == 'callback' then check(type(value) == 'function', 'callback argument given to @ must be a function')
    elseif key == 'flags' then check(type(value) == 'table', 'flags argument to @ must be a table representing function flags')
    else
      check(key == 'function_name' or key == 'description', 'unknown argument given to @')
      check(is_text(value), key .. ' argument given to @ must be a string')
      value = tostring(value)
    end
    named[key] = value
  end
  check(named.function_name, '@ must get a function name argument')
  check(named.callback, '@ must get a callback argument')
  return named.function_name, named.callback, named.flags, named.description
end

local function register_function(...)
  check(library, '@ can only be called on FUNCTION LOAD command')
  local count, name, callback = select('#', ...), ...
  local flags, description
  check(count == 1 or count == 2, 'wrong number of arguments to @')
  if count == 1 then name, callback, flags, description = named_arguments(name) end
  check(is_text(name), 'first argument to @ must be a string')
  check(type(callback) == 'function', 'second argument to @ must be a function')
  name = tostring(name)
  local words = {}
  for i, flag in ipairs(flags or {}) do
    check(type(flag) == 'string' and known[flag:lower()], 'unknown flag given')
    words[i] = flag:lower()
  end
  check(name:match('^[%w_]+$'), 'Function and Library names can only contain letters, numbers, or underscores(_) and must be at least one character long')
  check(not library.callbacks[name:lower()], 'Function already exists in the library')
  library.callbacks[name:lower()] = callback
  library[#library + 1] = { name, table.concat(words, ' '), description }
end

local commands = { call = true, pcall = true, setresp = true, set_repl = true, acl_check_cmd = true }
local loading_redis = setmetatable({ register_function = register_function }, {
  __index = function(_, name)
    if library and (commands[name] or redis[name] == nil) then nonexistent(name) end
    return redis[name]
  end,
  __newindex = function(_, name, value)
    if library then redis[name] = value else error('Attempt to modify a readonly table', 2) end
  end
})

-- These functions can change the environment of other scripts, so the use of one counts as a write to the globals.
local while_loading = { redis = { loading_redis }, setfenv = {}, collectgarbage = {}, newproxy = {} }
local function swap_globals()
  for name, box in pairs(while_loading) do
    local former = rawget(G, name)
    force(name, box[1])
    box[1] = former
  end
end
local function register(chunk)
  library = { callbacks = {} }
  swap_globals()
  local ok, fault = rawpcall(chunk)
  swap_globals()
  local result = library
  library = nil
  if ok then return result end
  fault = type(fault) == 'table' and rawget(fault, 'err') or 'ERR ' .. tostring(fault)
  return 'ERR Error registering functions: ' .. tostring(fault)
end

-- Each invocation would repeat the growth of the stack and of the table of strings, so both grow beforehand.
local filler = 0
local function make_room(strings, depth)
  for _ = 1, strings do filler = filler + 1 tostring(filler) end
  return depth > 0 and not make_room(0, depth - 1)
end

KEYS, ARGV = false, false
local function missing_global(_, name)
  local box = library and while_loading[name]
  if not box then nonexistent(name) end
  rawset(G, name, box[1])
  return box[1]
end
setmetatable(G, { __index = missing_global, __newindex = readonly })
for _, value in pairs(G) do if type(value) == 'table' then share(value) end end
share(loading_redis, getmetatable(loading_redis), getmetatable(G), getmetatable(''))

return format, string.dump, error_handler, register, make_room, 'KEYS', 'ARGV', 'ok', 'err', 'double'
`
