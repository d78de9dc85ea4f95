// A host that loses its disk during a rolling upgrade must find that the cluster has data, and permissions must hold in
// every mix of versions.
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, it, onTestFinished } from 'vitest'
import { PREVIOUS, hasReleases } from '../../../../scripts/release/releases.mjs'
import { CLI, processCluster, runWithInput } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'

const IDS = ['a', 'b', 'c']
const PASSWORD = 'correct horse'
const ROOT = { authorization: `Basic ${btoa(`root:${PASSWORD}`)}` }

it.skipIf(!hasReleases())(
  'a cluster keeps its keys and users through an upgrade in which the first host loses its disk',
  async () => {
    const { cli } = await buildRelease(PREVIOUS)
    const upgraded = new Set<string>()
    const cluster = await processCluster({
      ids: IDS,
      consensus: 'raft',
      shards: 1,
      options: ['--log', 'warn'],
      build: (id) => (upgraded.has(id) ? CLI : cli),
    })
    onTestFinished(() => cluster.remove())
    const request = async (id: string, path: string, headers = {}): Promise<[number, string]> => {
      const { host } = new URL(cluster.addresses[IDS.indexOf(id)] as string)
      const response = await fetch(`http://${host}${path}`, { headers })
      return [response.status, await response.text()]
    }
    // A host responds with 503 until a quorum of the shard map has confirmed its users.
    const get: typeof request = (...args) =>
      eventually(
        () => request(...args),
        ([status]) => status !== 503,
        50,
      )
    const untilReady = (): Promise<unknown> =>
      Promise.all(IDS.map((id) => get(id, '/readyz?strict')))

    await Promise.all(IDS.map((id) => cluster.start(id)))
    await untilReady()
    expect(await cluster.run('put', 'drink', 'tea')).toMatchObject({ code: 0 })
    const add = ['user', 'add', 'root', '--admin', '--new-password-file', '-']
    const connect = ['--connect', cluster.addresses.join(',')]
    expect(await runWithInput(PASSWORD, ...add, ...connect)).toMatchObject({ code: 0 })

    for (const id of IDS) {
      await cluster.stop(id)
      if (id === 'a') {
        await rm(join(cluster.data, 'a'), { recursive: true })
        await rm(join(cluster.data, 'a.hosts.json'))
      }
      upgraded.add(id)
      await cluster.start(id)
      // Only the end of the log is kept, so later warnings can displace this line.
      if (id === 'a')
        await eventually(() => cluster.log(id).includes('this host has lost its data'))
      await untilReady()
      for (const each of IDS) {
        expect((await get(each, '/v1/kv/drink'))[0]).toBe(401)
        expect(await get(each, '/v1/kv/drink', ROOT)).toEqual([200, 'tea'])
      }
    }
  },
)
