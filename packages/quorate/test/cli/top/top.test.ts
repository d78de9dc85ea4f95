// What `top` shows: rates and latency from two looks, problems that stand out, and nothing that a name could do to the
// terminal.
import { EventEmitter } from 'node:events'
import type { ReadStream, WriteStream } from 'node:tty'
import type { KvStatus } from '@quorate/kv'
import { prometheusMetrics } from '@quorate/runtime'
import { describe, expect, it } from 'vitest'
import { frameOf } from '../../../src/cli/top/frame.ts'
import { distributionOf, quantile, since, valueOf } from '../../../src/cli/top/metrics-text.ts'
import type { Sample } from '../../../src/cli/top/sample.ts'
import { Screen } from '../../../src/cli/top/screen.ts'

const host = (id: string, reachable = true): KvStatus['hosts'][number] => ({
  id,
  reachable,
  suspect: false,
  address: undefined,
  leads: 2,
  replicas: 4,
})
const shard = (at: number, requests: number, leader?: string): KvStatus['shards'][number] => ({
  shard: at,
  group: `kv-${at}`,
  epoch: 1,
  leader,
  term: 3,
  voters: ['a', 'b'],
  learners: [],
  owners: ['a', 'b'],
  underReplicated: leader === undefined,
  replicas: [],
  keys: 1,
  bytes: 10,
  requests,
})

/** A look at a cluster where host `a` has answered so many reads, one of them slowly. */
function look(atMs: number, requests: number, reads: number, name = 'a'): Sample {
  const metrics = prometheusMetrics({ buckets: [0.001, 0.1] })
  const seconds = metrics.histogram('kv_request_seconds', 'h', { kind: 'read', store: 'kv' })
  for (let at = 1; at <= reads; at++) seconds.record(at === reads ? 0.05 : 0.0001)
  const text = metrics.text()
  const shards = [shard(0, requests, 'a'), shard(1, 0), shard(2, 0, 'a'), shard(3, 0, 'a')]
  const hosts = [host(name), host('b', false)]
  const status: KvStatus = { name: 'kv', cluster: 'orders', mapVersion: 1, hosts, shards }
  const own = {
    reads: distributionOf(text, 'kv_request_seconds', 'kind="read"'),
    writes: distributionOf(text, 'kv_request_seconds', 'kind="write"'),
    memoryBytes: 1_048_576,
    cpuSeconds: atMs / 2_000,
  }
  return { atMs, status, metrics: new Map([[name, own]]) }
}
const textOf = (lines: readonly { text: string }[]): string =>
  lines.map(({ text }) => text).join('\n')

describe('top', () => {
  it('shows what has happened between two looks, and what needs attention', () => {
    const lines = frameOf(look(0, 100, 10), look(2_000, 160, 50))
    expect(`${textOf(lines)}\n`).toMatchInlineSnapshot(`
      "cluster orders: 1 of 2 hosts up, 4 shards, 4 keys, 30 requests/s
      shards: 1 without a leader, 1 with too few replicas

      host  state            leads  replicas  reads/s  p99 ms  writes/s  p99 ms  cpu   memory
      a     up               2      4         20       ≤ 1.0   0         –       50 %  1 MiB
      b     does not answer  2      4         –        –       –         –       –     –

      shard  leader  term  keys  bytes  requests/s  voters
      0      a       3     1     10     30          a b
      1      none    3     1     10     0           a b (too few answer)
      2      a       3     1     10     0           a b
      3      a       3     1     10     0           a b
      "
    `)
    const problems = lines.filter(({ mark }) => mark === 'problem').map(({ text }) => text[0])
    expect(problems).toEqual(['s', 'b', '1'])
  })

  it('fits into the terminal, and scrolls its shards as far as there are any', () => {
    const frame = (rows: number, first: number): readonly string[] =>
      frameOf(look(0, 0, 0), look(1, 0, 0), { columns: 40, rows, first }).map(({ text }) => text)
    expect(frame(11, 99)).toHaveLength(11)
    expect(
      frame(11, 99)
        .slice(-3)
        .map((row) => row[0]),
    ).toEqual(['2', '3', 'q'])
    expect(frame(11, 0).at(-2)).toMatch(/^1 /)
    expect(Math.max(...frame(11, 0).map((row) => row.length))).toBe(40)
    expect(frame(3, 0)).toHaveLength(3)
  })

  it('shows names that would control a terminal as text', () => {
    const bad = 'a\u001b[2J\n\u202ex'
    const text = textOf(frameOf(look(0, 0, 1, bad), look(1_000, 0, 1, bad)))
    expect(text).toContain(String.raw`a\u001b[2J\n\u202ex`)
    expect(text).not.toMatch(/[^\P{Cc}\n]/u)
  })
})

describe('the metrics of a host', () => {
  it('are read by name and label, and counted since the last look', () => {
    const text = 'n_total{a="1"} 2\nn_total{a="2"} 3\nn_total_more 9\n# n_total 7\nplain 4\n'
    expect([valueOf(text, 'n_total'), valueOf(text, 'n_total', 'a="2"')]).toEqual([5, 3])
    expect(valueOf(text, 'plain')).toBe(4)
    const [few, many] = [look(0, 0, 10), look(0, 0, 30)].map(
      ({ metrics }) => metrics.get('a')?.reads,
    )
    if (few === undefined || many === undefined) throw new Error('no metrics')
    expect(since(many, few).buckets.at(-1)).toEqual([Number.POSITIVE_INFINITY, 20])
    // The host has started anew.
    expect(since(few, many)).toBe(few)
    expect([quantile(many, 0.5), quantile(many, 0.99)]).toEqual([0.001, 0.1])
    expect(quantile(since(many, many), 0.99)).toBeUndefined()
  })
})

describe('the terminal', () => {
  const fill = (env: Record<string, string>): { written: () => string; keys: string[] } => {
    let text = ''
    const keys: string[] = []
    const input = Object.assign(new EventEmitter(), {
      isTTY: true,
      setRawMode: (raw: boolean) => (text += raw ? '<raw>' : '<cooked>'),
      resume: () => {},
      pause: () => {},
    })
    const output = { columns: 80, rows: 24, write: (part: string) => (text += part) }
    const screen = new Screen(
      input as unknown as ReadStream,
      output as unknown as WriteStream,
      env,
      (key) => void keys.push(key),
    )
    for (const key of ['q', '\u001b[A', '\u001b[B', 'x', '\u0003'])
      input.emit('data', Buffer.from(key))
    screen.show([{ text: 'one', mark: 'title' }, { text: 'two' }])
    screen.close()
    return { written: () => text, keys }
  }

  it('knows its keys, and is as it was afterwards', () => {
    const { written, keys } = fill({})
    expect(keys).toEqual(['end', 'up', 'down', 'end'])
    const [opened, closed] = ['\u001b[?1049h\u001b[?25l<raw>', '<cooked>\u001b[?25h\u001b[?1049l']
    expect([written().startsWith(opened), written().endsWith(closed)]).toEqual([true, true])
    expect(written()).toContain('\u001b[1mone\u001b[0m')
  })

  it.each([{ NO_COLOR: '1' }, { TERM: 'dumb' }])('has no colours with %j', (env) => {
    expect(fill(env).written()).toContain('\u001b[Hone\u001b[K\r\ntwo')
  })
})
