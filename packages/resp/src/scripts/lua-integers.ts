// C's `long` has 32 bits in WebAssembly and 64 in Redis. Library functions that use it would silently clamp larger
// integers, such as times in milliseconds. Their replacements return the result of Redis or raise an error.

/** `long` and `int` cast a number as C does on x86-64. `checked` reports an error of a C function at the script's line. */
export const CASTS: string = `
  local gsub, pcall, select, tonumber, unpack = string.gsub, pcall, select, tonumber, unpack
  local function long(number)
    return number >= -2^63 and number < 2^63 and math.modf(number) or -2^63
  end
  local function int(number)
    return (long(number) % 2^32 + 2^31) % 2^32 - 2^31
  end
  local function checked(name, ok, ...)
    if ok then return ... end
    if type((...)) ~= 'string' then error((...), 0) end
    error((gsub(..., "'%?'", "'" .. name .. "'")), 3)
  end
`

const FORMAT = `
  local format = string.format
  local function areSmall(args, count)
    for at = 1, count do
      local number = tonumber(args[at] or '')
      if number and not (number >= 0 and number < 2^31) then return false end
    end
    return true
  end
  function string.format(text, ...)
    local args, at = { ... }, 0
    if type(text) ~= 'string' or areSmall(args, select('#', ...)) then
      return checked('format', pcall(format, text, ...))
    end
    text = gsub(text, '%%([-+ #%d.]*)(.)', function(flags, kind)
      if kind == '%' then return end
      at = at + 1
      local number = kind:find('[cdiouxX]') and tonumber(args[at] or '')
      local isSigned = kind:find('[cdi]')
      local least = isSigned and -2^31 or 0
      if not number or (number >= least and number < least + 2^32) then return end
      if flags:find('[#.]') or not (kind:find('[di]') or kind == 'u' and number > 0 and number < 2^63) then
        error('string.format: %' .. flags .. kind .. ' is limited to 32 bits; use %d', 0)
      end
      args[at] = long(number)
      return '%' .. (isSigned and flags or flags:gsub('[+ ]', '')) .. '.0f'
    end)
    return checked('format', pcall(format, text, unpack(args, 1, select('#', ...))))
  end
`

/** With a base, it is C's `strtoul`. Two halves keep the sum exact. */
const TO_NUMBER = `
  function _G.tonumber(...)
    local text, base = ...
    local ok, number = pcall(tonumber, ...)
    if not ok then return checked('tonumber', ok, number) end
    if not number or not base or int(tonumber(base)) == 10 then return number end
    local high, low = 0, 0
    for digit in string.gmatch(text, '%w') do
      low = low * int(tonumber(base)) + (tonumber(digit, base) or 0)
      high, low = high * int(tonumber(base)) + math.floor(low / 2^32), low % 2^32
    end
    if high >= 2^32 then return 2^64 end
    if high + low > 0 and string.find(text, '-', 1, true) then return (2^32 - high) * 2^32 - low end
    return high * 2^32 + low
  end
`

const STRUCT = `
  for _, name in ipairs({ 'pack', 'unpack', 'size' }) do
    local original = struct[name]
    struct[name] = function(format, ...)
      local args, at = { ... }, 0
      for kind, size in tostring(format):gmatch('([bBhHiIlLTfdcs])(%d*)') do
        if kind:find('[lLT]') or kind:find('[iI]') and (tonumber(size) or 4) > 4 then
          error('struct: integers are limited to 32 bits; use i4, or d for larger numbers', 2)
        end
        at = at + 1
        local number = name == 'pack' and kind:find('[bBhHiI]') and tonumber(args[at] or '')
        if number then args[at] = int(number >= 2^63 and number - 2^63 or number) end
      end
      return checked(name, pcall(original, format, unpack(args, 1, select('#', ...))))
    end
  end
`

/** The engine would pack these numbers as the nearest 64-bit integer. Neither engine packs more than 16 levels. */
const MESSAGE_PACK = `
  local pack = cmsgpack.pack
  local function fits(value, depth)
    if type(value) == 'number' then return not (value >= 2^63 or value < -2^63) or math.abs(value) == math.huge end
    if type(value) ~= 'table' or depth > 16 then return true end
    for key, item in next, value do
      if not (fits(key, depth + 1) and fits(item, depth + 1)) then return false end
    end
    return true
  end
  function cmsgpack.pack(...)
    if not fits({ ... }, 0) then error('cmsgpack.pack: numbers must be below 2^63; pack a string instead', 2) end
    return checked('pack', pcall(pack, ...))
  end
`

/** Redis wraps these arguments around at 32 bits, and the engine clamps them. */
const INDEXES = `
  local function limit(library, name, first, last, count)
    local original = library[name]
    library[name] = function(...)
      local given = select('#', ...)
      if count and given == count - 1 and type((...)) == 'table' then return original(...) end
      for at = first, given >= (count or first) and last or 0 do
        local number = tonumber((select(at, ...)) or '')
        if number and not (number >= -2^31 and number < 2^31) then
          error('bad argument #' .. at .. " to '" .. name .. "' (limited to 32 bits)", 2)
        end
      end
      if name == 'gsub' and type((select(3, ...))) == 'function' then return original(...) end
      return checked(name, pcall(original, ...))
    end
  end
  limit(_G, 'select', 1, 1) limit(_G, 'unpack', 2, 3) limit(math, 'ldexp', 2, 2)
  limit(string, 'gsub', 4, 4) limit(string, 'rep', 2, 2)
  limit(table, 'concat', 3, 4) limit(table, 'insert', 2, 2, 3) limit(table, 'remove', 2, 2)
`

/** Replaces the functions. It needs {@link CASTS}. */
export const INTEGERS: string = FORMAT + TO_NUMBER + STRUCT + MESSAGE_PACK + INDEXES
