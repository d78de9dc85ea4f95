// An upgraded host refuses peers of releases before 0.8.0, and the remedy keeps the data.
import { silentLogger } from '@quorate/core'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { PATIENT } from '@quorate/test-support/time/patience'
import { openStore } from 'quorate'
import { expect, test } from 'vitest'
import { hasReleases } from '../../../../scripts/release/releases.mjs'
import { freePorts } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'

const IDS = ['a', 'b', 'c']
const REMEDY = 'upgrade to 0.8.0 first, or stop all hosts'
const current = { openStore }

// A shallow clone has no release to build. Release 0.2.0 reports no version.
test.skipIf(!hasReleases()).each(['0.7.0', '0.2.0'] as const)(
  'a host beside hosts of %s serves nothing and names the remedy, and serves once they are upgraded too',
  async (version) => {
    const released = (await import((await buildRelease(version)).library)) as typeof current
    const directory = temporaryDirectory()
    const ports = await freePorts(IDS.length)
    const peers = Object.fromEntries(IDS.map((id, at) => [id, `ws://127.0.0.1:${ports[at]}`]))
    const errors: string[] = []
    const logger = { ...silentLogger, error: (_: object, text: string) => void errors.push(text) }
    const start = async (library: typeof current, id: string) =>
      directory.own(
        await library.openStore({ id, data: directory.path, peers, shards: 1, host: { logger } }),
      )
    const [first, b, c] = await Promise.all(IDS.map((id) => start(released, id)))
    await first!.kv.put('key', 'before', PATIENT)
    await first!.close()

    const a = await start(current, 'a')
    await expect.poll(() => errors.filter((text) => text.includes(REMEDY))).toHaveLength(2)
    expect(JSON.stringify(a.host.health())).toContain(REMEDY)
    await b!.kv.put('key', 'meanwhile', PATIENT)
    await expect(a.kv.get('key', { timeoutMs: 2_000 })).rejects.toMatchObject({
      name: 'QuorateError',
    })
    const local = a.kv.get('key', { consistency: 'local', timeoutMs: 500 })
    expect(await local.then((entry) => entry?.text(), String)).not.toBe('meanwhile')

    await Promise.all([b!.close(), c!.close()])
    await Promise.all(['b', 'c'].map((id) => start(current, id)))
    await a.ready(PATIENT)
    expect((await a.kv.get('key', PATIENT))?.text()).toBe('meanwhile')
  },
)

test.skipIf(!hasReleases())('a host of 0.7.0 gets no entries from upgraded hosts', async () => {
  const released = (await import((await buildRelease('0.7.0')).library)) as typeof current
  const directory = temporaryDirectory()
  const ports = await freePorts(IDS.length)
  const peers = Object.fromEntries(IDS.map((id, at) => [id, `ws://127.0.0.1:${ports[at]}`]))
  const host = { logger: silentLogger }
  const start = async (library: typeof current, id: string) =>
    directory.own(await library.openStore({ id, data: directory.path, peers, shards: 1, host }))
  const [first, second, c] = await Promise.all(IDS.map((id) => start(released, id)))
  await c!.kv.put('key', 'before', PATIENT)
  await Promise.all([first!.close(), second!.close()])
  const lastIndex = () => c!.kv.replica(0)!.consensus().lastIndex
  const [a] = await Promise.all(['a', 'b'].map((id) => start(current, id)))
  const before = lastIndex()

  for (let count = 0; count < 20; count++) await a!.kv.put('key', 'after', PATIENT)
  expect(lastIndex()).toBe(before)
})
