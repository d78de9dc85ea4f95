// `math.random` as in Redis, which uses POSIX `lrand48`, so that a seed gives the same sequence.

/** Replaces the functions. The 48 bits of state are kept in two halves, whose products are exact. */
export const RANDOM: string = `
  local high, low = 0, 0
  local function argument(name, at, value)
    return int(tonumber(value) or error('bad argument #' .. at .. " to '" .. name .. "' (number expected, got " .. type(value) .. ')', 3))
  end
  function math.randomseed(seed)
    seed = argument('randomseed', 1, seed) % 2^32
    high, low = math.floor(seed / 2^8), seed % 2^8 * 2^16 + 0x330E
  end
  function math.random(...)
    local product = low * 0xECE66D + 11
    high, low = (high * 0xECE66D + low * 0x5DE + math.floor(product / 2^24)) % 2^24, product % 2^24
    local fraction = (high * 2^7 + math.floor(low / 2^17)) % (2^31 - 1) / (2^31 - 1)
    local count = select('#', ...)
    if count == 0 then return fraction end
    if count > 2 then error('wrong number of arguments', 2) end
    local least = count == 1 and 1 or argument('random', 1, ...)
    local most = argument('random', count, select(count, ...))
    if least > most then error('bad argument #' .. count .. " to 'random' (interval is empty)", 2) end
    return math.floor(fraction * int(most - least + 1)) + least
  end
`
