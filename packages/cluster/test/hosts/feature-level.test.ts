// The stored feature level stands in for hosts that are down, but never hides a downgrade or an older host that joins.
import { QuorateError, encodeUtf8, silentLogger } from '@quorate/core'
import { prometheusMetrics } from '@quorate/runtime'
import type { Host } from '@quorate/runtime'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { FeatureLevel } from '../../src/hosts/feature-level.ts'
import { HostFeatures } from '../../src/hosts/features.ts'
import { errorReply, okReply } from '../../src/protocol/reply.ts'

const NEW = ['x', 'version=2.0.0']
const OLD: string[] = []
const ALL = { a: NEW, b: NEW, c: NEW }
const TWO = { a: NEW, b: NEW }

interface Disk {
  bytes?: Uint8Array
  failures?: number
}
type Run = readonly [up: Record<string, string[]>, hosts?: string, isMapConfirmed?: boolean]

/** Runs host a for six seconds. */
async function run(disk: Disk, [up, names = 'a b c', isMapConfirmed = true]: Run) {
  const [clock, metrics, hosts] = [new ManualClock(), prometheusMetrics(), names.split(' ')]
  const write = async (bytes: Uint8Array): Promise<void> => {
    disk.failures = (disk.failures ?? 0) - 1
    if (disk.failures >= 0) throw new QuorateError('NO_SPACE', 'full')
    disk.bytes = bytes
  }
  const host = {
    clock,
    metrics,
    status: 'open',
    logger: silentLogger,
    on: () => () => {},
    reachable: (id: string) => id in up,
    record: () => ({ read: async () => disk.bytes, write }),
  } as unknown as Host
  const level = new FeatureLevel(host, 's')
  await level.load(() => isMapConfirmed)
  const features = new HostFeatures({
    level,
    ask: async (id) =>
      id in up
        ? okReply(1, encodeUtf8(JSON.stringify(up[id])))
        : errorReply(1, new QuorateError('UNAVAILABLE', 'down')),
  })
  const stop = features.learnEarly({ host, hosts: () => hosts })
  await pass(clock, 6_000, 250)
  stop()
  await level.close()
  expect(clock.pending).toBe(0)
  return { isUsable: features.allHave('x', hosts), features, metrics }
}

test.each<[string, boolean, ...Run[]]>([
  ['a host is down', true, [ALL], [TWO]],
  ['a start has known only the initial member', true, [ALL], [{ a: NEW }, 'a', false], [TWO]],
  ['most hosts are down', false, [ALL], [{ a: NEW }]],
  ['a host returns downgraded', false, [ALL], [{ ...ALL, c: OLD }]],
  ['a downgraded host is down', false, [ALL], [{ ...ALL, c: OLD }], [TWO]],
  ['only a peer has seen a downgrade', false, [ALL], [{ a: NEW, b: [...NEW, 'level='] }]],
  ['the upgrade was never complete', false, [{ ...ALL, b: OLD }], [TWO]],
  ['an unknown host has joined', false, [ALL], [ALL, 'a b c d']],
  ['the name of a removed host is reused', false, [ALL], [TWO, 'a b'], [TWO]],
])('after a restart, if %s, a feature is usable: %s', async (_, expected, ...runs) => {
  const disk = {}
  let isUsable: boolean | undefined
  for (const each of runs) ({ isUsable } = await run(disk, each))
  expect(isUsable).toBe(expected)
})

test('the metric has the last version of a host that is down, and retires a replaced version', async () => {
  const disk = {}
  await run(disk, [{ ...ALL, a: OLD }])
  const { features, metrics } = await run(disk, [{ a: NEW }])
  expect(features.versionOf('c')).toBe('2.0.0')
  expect(metrics.text()).toMatch(/member="c".*version="2.0.0"} 1/)
  expect(metrics.text()).toMatch(/member="a".*version="unknown"} 0/)
})

test.each(['{', '{"versions":1}'])(
  'the unreadable record %s is replaced, also after a failed write',
  async (text) => {
    const disk = { bytes: encodeUtf8(text), failures: 1 }
    await run(disk, [ALL])
    expect((await run(disk, [TWO])).isUsable).toBe(true)
  },
)
