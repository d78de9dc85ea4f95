// A store of sorted ranges that grows under constant writes, and then the same writes on 16 hash shards. The two cannot
// alternate, since splits would catch up in the pauses.
import { createHash } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import type { KvClient } from '@quorate/kv'
import { startQuorate } from './durable-puts/quorate.ts'
import { record, round } from './record.ts'

const { values } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '600' },
    state: { type: 'string', default: 'memory' },
    keys: { type: 'string', default: 'random' },
    shards: { type: 'string', default: 'auto,16' },
    port: { type: 'string', default: '27931' },
  },
})
const WRITERS = 128
const COUNT = Number(values.megabytes) * 1_000

const hashOf = (text: string, outputLength: number): Buffer =>
  createHash('shake128', { outputLength }).update(text).digest()
const keyOf = (n: number): string =>
  values.keys === 'random' ? hashOf(`${n}`, 8).toString('hex') : `${n}`.padStart(16, '0')

async function fill(kv: KvClient): Promise<Record<'perSecond' | 'failed', number>> {
  const seen = { keys: 0, failed: 0, longestPutMs: 0, largestShardMiB: 0, shards: 0 }
  const began = performance.now()
  const write = async (): Promise<void> => {
    while (seen.keys < COUNT) {
      const [key, before] = [keyOf(seen.keys++), performance.now()]
      await kv.put(key, hashOf(key, 1_000)).catch(() => seen.failed++)
      seen.longestPutMs = Math.max(seen.longestPutMs, Math.round(performance.now() - before))
    }
  }
  const watch = async (): Promise<void> => {
    for (let second = 0; seen.keys < COUNT; second++, await sleep(1_000)) {
      const sizes = (await kv.status()).shards.map(({ bytes }) => Math.round(bytes / 2 ** 20))
      Object.assign(seen, {
        largestShardMiB: Math.max(seen.largestShardMiB, ...sizes),
        shards: sizes.length,
      })
      if (second % 5 === 0)
        console.log(
          `${seen.keys} keys, longest put ${seen.longestPutMs} ms, MiB: ${sizes.join(' ')}`,
        )
    }
  }
  const watching = watch()
  await Promise.all(Array.from({ length: WRITERS }, write))
  const perSecond = round((1_000 * COUNT) / (performance.now() - began))
  await watching
  return { ...seen, perSecond }
}

async function readBack(kv: KvClient): Promise<number> {
  let intact = 0
  for await (const { key, value } of kv.scan())
    if (hashOf(Buffer.from(key).toString(), 1_000).equals(value)) intact++
  return intact
}

const results: Record<string, object> = {}
for (const shards of values.shards.split(',')) {
  const data = mkdtempSync(join(tmpdir(), 'quorate-bench-'))
  const setup = {
    consensus: 'raft',
    state: values.state,
    shards: shards === 'auto' ? shards : Number(shards),
  } as const
  const hosts = await startQuorate(data, Number(values.port), setup)
  try {
    const result = { ...(await fill(hosts.client)), intact: await readBack(hosts.client) }
    console.log(shards, JSON.stringify((results[shards] = result)))
    if (result.intact < COUNT - result.failed) throw new Error('acknowledged keys are missing')
  } finally {
    await hosts.stop()
    rmSync(data, { recursive: true, force: true })
  }
}
record(`growth-${values.state}-${values.keys}`, results)
