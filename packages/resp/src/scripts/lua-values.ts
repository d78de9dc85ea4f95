// Converts between replies and the values of the Lua engine, by the rules of Redis.
import { Failure, Status } from '../protocol/replies.ts'
import type { Reply } from '../protocol/replies.ts'
import type { LuaValue } from './lua-program.ts'

/**
 * Precedes each script on its first line. The engine would round the numeric arguments of commands to 14 digits, and lose the
 * message of `error({ err = … })`. After `redis.setresp(3)`, a missing key would still be `false` instead of `nil`.
 */
export const PRELUDE: string = `
  local function exact(call) return function(...)
    local args, count = { ... }, select('#', ...)
    for at = 1, count do
      if type(args[at]) == 'number' then args[at] = string.format('%.17g', args[at]) end
    end
    return call(unpack(args, 1, count))
  end end
  local function setresp(version)
    if tonumber(version) ~= 2 then error('ERR scripts must use RESP2; remove redis.setresp', 0) end
  end
  local redis = setmetatable({ call = exact(redis.call), pcall = exact(redis.pcall), setresp = setresp }, { __index = redis })
  local error = function(value, level)
    if type(value) == 'table' and value.err then error(value.err, 0) end
    error(value, level == 0 and 0 or (level or 1) + 1)
  end;
`.replaceAll(/\s+/g, ' ')

/** Undoes what earlier scripts have left in the engine. Lua 5.1 does not collect garbage when it runs out of memory. */
const RESET = `
  collectgarbage('setpause', 200)
  collectgarbage('setstepmul', 200)
  collectgarbage(collectgarbage('count') > 4096 and 'collect' or 'step')
  cjson.encode_keep_buffer(false)
  cjson.encode_max_depth(1000)
  cjson.decode_max_depth(1000)
  cjson.encode_number_precision(14)
  cjson.encode_sparse_array(false, 2, 10)
  cjson.encode_invalid_numbers(false)
  cjson.decode_invalid_numbers(true)
`.replaceAll(/\s+/g, ' ')

/** Runs the script in its last argument. The engine does not check the depth of a result, so it gets a checked copy. */
export const RUN: string = `${RESET}
  local script, problem = loadstring(table.remove(ARGV), '@user_script')
  if not script then return { err = 'ERR Error compiling script (new function): ' .. problem } end
  local function copy(value, depth)
    if type(value) == 'userdata' or type(value) == 'function' then return false end
    if type(value) ~= 'table' then return value end
    if depth > 16 then error('ERR a reply must have at most 16 levels', 0) end
    local result = {}
    for key, item in next, value do result[copy(key, depth + 1)] = copy(item, depth + 1) end
    return result
  end
  return copy((script()), 1)
`

/** The reply of a command that scripts may call. */
export function toLua(reply: Reply): LuaValue {
  if (reply instanceof Uint8Array)
    return Buffer.from(reply.buffer, reply.byteOffset, reply.length).toString('latin1')
  if (Array.isArray(reply)) return reply.map(toLua)
  if (reply instanceof Status) return { ok: reply.text }
  return (reply as unknown) instanceof Failure
    ? { err: (reply as Failure).text }
    : (reply as LuaValue)
}

/** The reply for the result of a script. */
export function fromLua(value: LuaValue, sha: string): Reply {
  if (typeof value === 'boolean') return Number(value)
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map((item) => fromLua(item, sha))
  // A line break would end the reply.
  if ('ok' in value) return new Status(value.ok.replaceAll(/[\r\n]/g, ' '))
  if ('double' in value) return String(value.double)
  if ('big_number' in value) return value.big_number
  if ('verbatim_string' in value) return value.verbatim_string.string
  if ('map' in value) return fromLua(value.map.flat(), sha)
  if ('set' in value) return fromLua(value.set, sha)
  const { code, meta } = value
  let text = value.err.replace(/\0$/, '')
  if (meta?.kind === 'global-read')
    text = `user_script:${meta.line}: Script attempted to access nonexistent global variable '${meta.name}'`
  else if (meta?.kind === 'command-arg-type')
    text = 'Lua redis lib command arguments must be strings or integers'
  return new Failure(
    `${code === undefined ? '' : `${code} `}${text}${meta === undefined ? '' : ` script: ${sha}`}`,
  )
}
