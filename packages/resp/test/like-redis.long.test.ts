// Random commands get the replies that a real Redis gives, byte for byte, however they are cut into
// chunks. RESP_SEED repeats one run, RESP_SEEDS makes more of them.
import { createRandom } from '@quorate/core'
import type { Random } from '@quorate/core'
import { describe, expect, test } from 'vitest'
import { CommandMaker } from './support/commands.ts'
import type { Words } from './support/commands.ts'
import { encodeCommand, pipeline, rawClient } from '@quorate/test-support/resp/raw-client'
import type { RawClient, Shown } from '@quorate/test-support/resp/raw-client'
import { hasTool, startRedis } from './support/redis.ts'
import { libraryScripts } from './support/library-scripts.ts'
import { openServer } from './support/store.ts'

const count = Number(process.env['RESP_SEEDS'] ?? 20)
const only = process.env['RESP_SEED']
const firstSeed = Number(process.env['SOAK_SEED'] ?? 1)
const seeds =
  only === undefined ? Array.from({ length: count }, (_, at) => firstSeed + at) : [Number(only)]
const COMMANDS = 250
/** Both are asked one after the other, so that what is left of a lifetime differs. */
const APART_MS = 600_000
const TIMES = /^(p?ttl|p?expiretime|exec)$/i

function isAlike(ours: Shown | undefined, theirs: Shown | undefined, isTime: boolean): boolean {
  if (typeof ours === 'string' && typeof theirs === 'string') {
    if (ours === theirs) return true
    const apart = Math.abs(Number(ours.slice(1)) - Number(theirs.slice(1)))
    return isTime && ours.startsWith(':') && theirs.startsWith(':') && apart < APART_MS
  }
  if (!Array.isArray(ours) || !Array.isArray(theirs)) return false
  return (
    ours.length === theirs.length &&
    ours.every((item: Shown, at) => isAlike(item, theirs[at] as Shown, isTime))
  )
}

/** Sends commands in chunks of any size, and returns the replies. */
async function replies(
  client: RawClient,
  commands: readonly Words[],
  random: Random,
): Promise<(Shown | undefined)[]> {
  const bytes = Buffer.concat(commands.map((words) => encodeCommand(words)))
  for (let at = 0; at < bytes.length;) {
    const size = 1 + random.below(random.below(4) === 0 ? 5 : 700)
    client.socket.write(bytes.subarray(at, at + size))
    at += size
  }
  const shown: (Shown | undefined)[] = []
  while (shown.length < commands.length) shown.push(await client.reply())
  return shown
}

describe.skipIf(!hasTool('redis-server'))('replies are those of Redis', () => {
  test(`to ${COMMANDS} random commands each of ${seeds.length} seeds`, async () => {
    await using redis = await startRedis()
    await using store = await openServer()

    const differences: unknown[] = []
    for (const seed of seeds) {
      const random = createRandom(seed)
      const maker = new CommandMaker(random.fork('commands'), `t${seed}`)
      const version = String(2 + random.below(2))
      const commands = Array.from({ length: COMMANDS }, () => maker.next())
      using ours = await rawClient(store.port)
      using theirs = await redis.client()
      await ours.send('HELLO', version)
      await theirs.send('HELLO', version)
      const [got, wanted] = await Promise.all([
        replies(ours, commands, random.fork('ours')),
        replies(theirs, commands, random.fork('theirs')),
      ])
      const at = commands.findIndex(
        ([name = ''], index) => !isAlike(got[index], wanted[index], TIMES.test(name)),
      )
      const before = commands.slice(Math.max(0, at - 8), at + 1).map((words) => words.join(' '))
      const found = { seed: `RESP_SEED=${seed}`, before, ours: got[at], redis: wanted[at] }
      if (at !== -1) differences.push(found)
    }
    expect(differences).toEqual([])
  })

  test('to scripts that use the Lua libraries', async () => {
    await using redis = await startRedis()
    await using store = await openServer({ timeoutMs: 60_000 })
    using ours = await rawClient(store.port)
    using theirs = await redis.client()
    const differences: unknown[] = []
    for (const script of libraryScripts) {
      const command = ['EVAL', script, '0', '%d']
      const got = JSON.stringify(await ours.send(...command))
      const wanted = JSON.stringify(await theirs.send(...command))
      if (got !== wanted.replace(/, on @user_script:\d+\./, ''))
        differences.push({ script, got, wanted })
    }
    expect(differences).toEqual([])
  })

  test('to scripts and to sums of fractions', async () => {
    await using redis = await startRedis()
    await using store = await openServer({ timeoutMs: 60_000 })
    using ours = await rawClient(store.port)
    using theirs = await redis.client()
    const scripts = [
      'return { 1, 2.9, true, false, KEYS, ARGV, nil, 5 }',
      "return { redis.call('get', 'none') == false, redis.call('set', KEYS[1], ARGV[1]), redis.call('get', KEYS[1]) }",
      "redis.call('set', 'n', 1798581559000123) return redis.call('incr', 'n')",
      "redis.call('set', 'kept', 1, 'ex', 1000) return redis.call('incr', KEYS[1])",
      "redis.call('set', 'kept', 2, 'keepttl') return redis.call('ttl', 'kept') > 0",
      "redis.call('del', 'kept') redis.call('set', 'kept2', 1) return redis.call('keys', 'kep*')",
      "return redis.pcall('incr', KEYS[1])",
      "return redis.call('get')",
      "return redis.call('get', {})",
      "return redis.call('multi')",
      "return redis.status_reply('two\\r\\nlines')",
      "return redis.error_reply('MINE wrong')",
      "error({ err = 'MINE wrong' })",
      "\nerror('second line')",
      "return string.format('%d%% %s %i %015u %-14d| %03d %x', 1767000000123.9, '%d', -2^31 - 1.5, 2^32, '2147483648', 7, 2^32 - 1)",
      "return { tonumber('0x1ffffffffff', 16), tonumber('ffffffff', 16), tonumber('4294967295.0'), tonumber(false) == nil }",
      "return { ('%s'):format(1), string.rep('a', 2), struct.unpack('>i4d', struct.pack('>i4d', -5, 2^40)) }",
      "return cjson.decode('[1,null,2]')",
      'return missing',
      'leaked = 1',
      'return (',
      "return { cjson.encode({ a = 10 / 2 }), cmsgpack.pack(1), bit.bor(1, 2), redis.sha1hex(''), #redis.call('time') }",
      "#!lua flags=no-writes\nreturn redis.call('del', KEYS[1])",
    ]
    const sha = 'E0E1F9FABFC9D4800C877A703B823AC0578FF8DB'
    const commands = [
      ...scripts.map((script) => ['EVAL', script, '1', 'key', '\x00\xff']),
      ...['-1', '2', 'x'].map((count) => ['EVAL', 'return 2', count, 'key']),
      ['EVAL_RO', "return redis.call('del', 'key')", '0'],
      ['SCRIPT', 'LOAD', 'return ('],
      ['SCRIPT', 'LOAD', 'return 1'],
      ['SCRIPT', 'EXISTS', sha, 'x'],
      ['EVALSHA', sha, '0'],
      ['MULTI'],
      ['INCR', 'n'],
      ['EVAL', "return redis.call('incr', 'n')", '0'],
      ['GET', 'n'],
      ['EXEC'],
      ['SCRIPT', 'FLUSH'],
      ['EVALSHA', sha, '0'],
      ['COMMAND', 'GETKEYS', 'EVAL', '', '1', 'key', 'argument'],
      ['INCRBYFLOAT', 'float', '+inf'],
      ['FLUSHDB', 'now'],
      ['FLUSHDB', 'async'],
      ['KEYS', '*'],
    ]
    const wanted = (await pipeline(theirs, commands)).map((reply) =>
      typeof reply === 'string' ? reply.replace(/, on @user_script:\d+\.$/, '') : reply,
    )
    expect(await pipeline(ours, commands)).toEqual(wanted)
    for (const client of [ours, theirs]) {
      await client.send('INCRBYFLOAT', 'float', String(1 / 41))
      expect(await client.send('INCRBYFLOAT', 'float', String(-1 / 41))).toBe('$0')
    }
  })
})
